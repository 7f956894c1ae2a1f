// Package codepaths finds the files that an isolated program needs besides those of the system: its executables with their installations,
// the paths that its command names, and the files beside its script.
//
// It opens no directory that is not the program's own, such as a home directory or /tmp, and it names the secrets in those that it opens.
// The paths come from the operator, so the package follows their links.
package codepaths

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// headMax is how many bytes of a shell script are searched for the names of executables.
const headMax = 16 << 10

var (
	scriptExtensions = strings.Fields(".py .js .mjs .cjs .ts .rb .ru .php .pl .lua .sh .tcl .R .exs .jar .dll")
	// installation is what an executable in a directory bin has beside that directory.
	installation = strings.Fields("bin conf lib lib64 libexec pyvenv.cfg ssl")
	// interpreters find their code in the working directory, unless the command names a script. So do scripts of PATH, such as npm and flask.
	interpreters = regexp.MustCompile(`^(bun|deno|node|php|python|ruby)[0-9.]*$`)
	// commonDirectories have the files of many programs or users.
	commonDirectories = strings.Fields("/ /home /media /mnt /root /run /tmp /var /var/lib /var/log /var/tmp")
	// systemDirectories need not be opened, or cannot be.
	systemDirectories = strings.Fields("/bin /dev /etc /lib /lib32 /lib64 /opt /proc /sbin /sys /usr")
)

// Paths are absolute, and may have symbolic links.
type Paths struct {
	Readable []string // files and directories, of which one may be in another
	Secrets           // in these
	Named    []string // the regular files that the command names, readable or not
	Listed   []string // the directories in which an interpreter looks for modules, readable or not
}

// Find returns the paths for the words of a command and the values of its variables. Of the words in tools, only executables count.
func Find(words, tools []string) Paths {
	f := &finder{seen: make(map[string]bool)}
	for _, name := range namesIn(words) {
		f.addTool(name)
		f.addPath(name)
		f.addModule(name)
	}
	if f.hasInterpreter && !f.hasScript {
		f.open(".", wholeDepth)
	}
	if workingDir, err := os.Getwd(); err == nil {
		f.list(workingDir)
	}
	for _, name := range namesIn(tools) {
		f.addTool(name)
	}
	return f.Paths
}

// namesIn returns the words and their parts, because a word may be a flag with a value, a list, or a command for a shell.
func namesIn(words []string) (names []string) {
	isSeparator := func(c rune) bool { return strings.ContainsRune(" \t\r\n'\"`;&|()<>=,:", c) }
	for _, word := range words {
		_, value, _ := strings.Cut(word, "=")
		names = slices.Concat(names, []string{word, value}, strings.FieldsFunc(word, isSeparator))
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" || strings.Contains(name, "{") })
}

type finder struct {
	Paths
	seen map[string]bool // whether each file is a script

	hasInterpreter, hasScript bool
}

func (f *finder) list(dir string) {
	if dir != "/" {
		f.Listed = append(f.Listed, dir)
	}
}

// addTool adds an executable of PATH.
func (f *finder) addTool(name string) {
	if strings.Contains(name, "/") {
		return
	}
	if path, err := exec.LookPath(name); err == nil {
		isScript := f.addFile(path)
		f.hasInterpreter = f.hasInterpreter || isScript || interpreters.MatchString(name)
	}
}

func (f *finder) addPath(name string) {
	switch info, err := os.Stat(name); {
	case err != nil:
	case info.IsDir():
		f.open(name, wholeDepth)
	case info.Mode().IsRegular():
		path, _ := filepath.Abs(name) // without a working directory, Stat would have failed
		f.Named = append(f.Named, path)
		isScript, dir := f.addFile(name), filepath.Dir(path)
		if isScript && filepath.Base(dir) != "bin" {
			f.hasScript = true
			f.list(dir)
		}
		f.hasInterpreter = f.hasInterpreter || isScript || interpreters.MatchString(filepath.Base(path))
	}
}

// addModule adds the script that a name stands for, as in `python3 -m app.main`, `gunicorn app:wsgi` and `node server`.
func (f *finder) addModule(name string) {
	if filepath.IsAbs(name) {
		return
	}
	if exists(name + ".js") {
		f.addPath(name + ".js")
	}
	module := strings.ReplaceAll(name, ".", "/")
	isModule := exists(module+".py") || exists(module+"/__init__.py") || exists(module+"/__main__.py")
	if isModule && filepath.IsLocal(module) {
		f.open(module+".py", 0)
		f.open(".", wholeDepth)
	}
}

// addFile adds a regular file, and what it needs to run. A link and its target may each have an installation, as in a virtual environment.
func (f *finder) addFile(name string) (isScript bool) {
	path, err := filepath.Abs(name)
	if isScript, isSeen := f.seen[path]; err != nil || isSeen {
		return isScript
	}
	f.seen[path] = false
	if target, err := os.Readlink(path); err == nil {
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(path), target)
		}
		f.addFile(target)
	}
	f.open(path, 0)
	dir := filepath.Dir(path)
	if filepath.Base(dir) == "shims" { // of pyenv, rbenv, asdf or mise, whose versions are beside them
		f.open(filepath.Dir(dir), 1)
		return false
	}
	isScript = f.addInterpreters(path) || slices.Contains(scriptExtensions, filepath.Ext(path))
	if filepath.Base(dir) == "bin" && !isCommon(filepath.Dir(dir)) {
		for _, part := range installation {
			f.open(filepath.Join(filepath.Dir(dir), part), 1)
		}
	}
	if isScript {
		f.addBeside(dir)
	}
	f.seen[path] = isScript
	return isScript
}

// addInterpreters adds the executables that a file names in a first line with #!, and those that a shell script names anywhere.
func (f *finder) addInterpreters(path string) (isScript bool) {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(file, headMax)) // what cannot be read names nothing
	head, isScript = bytes.CutPrefix(head, []byte("#!"))
	first, rest, _ := strings.Cut(string(head), "\n")
	if !isScript {
		first = ""
	}
	names := strings.Fields(first)
	if len(names) > 0 && exists(names[0]) {
		f.addFile(names[0])
	}
	isForShell := filepath.Ext(path) == ".sh" || slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, "sh") })
	if isForShell && !isBelow(path, systemDirectories...) {
		names = append(names, namesIn(strings.Fields(rest))...)
	}
	for _, name := range names {
		f.addTool(name)
	}
	return isScript
}

// addBeside adds the directory of a script, and what Node.js looks for above it: the root of its package, and other packages.
func (f *finder) addBeside(dir string) {
	if filepath.Base(dir) != "bin" || !isBelow(dir, systemDirectories...) {
		f.open(dir, wholeDepth)
	}
	for hasRoot := false; dir != "/"; dir = filepath.Dir(dir) {
		f.open(filepath.Join(dir, "node_modules"), 1)
		if !hasRoot && exists(filepath.Join(dir, "package.json")) {
			hasRoot = true
			f.open(dir, wholeDepth)
		}
	}
}

// open makes a path readable, if it may be. It searches a directory for secrets, to a depth.
func (f *finder) open(name string, depth int) {
	path, _ := filepath.Abs(name) // after an error, the next call fails
	real, err := filepath.EvalSymlinks(path)
	if err != nil || slices.Contains(f.Readable, path) {
		return
	}
	isSystem := isBelow(path, systemDirectories...) && isBelow(real, systemDirectories...)
	needsNothing := isSystem && depth != wholeDepth
	if needsNothing || isBelow(real, "/dev", "/proc") || isCommon(real) || isInSecret(real) {
		return
	}
	isSearched := isBelow(path, f.Readable...) && isBelow(real, f.Readable...)
	if isSearched || f.search(real, depth) {
		f.Readable = append(f.Readable, path)
	}
}

// isCommon reports whether a directory is one in which a script may stand beside files that have nothing to do with it.
func isCommon(dir string) bool {
	home, _ := os.UserHomeDir()
	home, _ = filepath.EvalSymlinks(home) // without one, it is empty
	info, err := os.Stat(dir)
	if err != nil || !info.IsDir() {
		return false
	}
	return slices.Contains(commonDirectories, dir) || filepath.Dir(dir) == "/home" || home != "" && isBelow(home, dir) || info.Mode()&os.ModeSticky != 0
}

func exists(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// isBelow reports whether a path is one of some directories, or is in one.
func isBelow(path string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return api.IsInside(path, dir) })
}
