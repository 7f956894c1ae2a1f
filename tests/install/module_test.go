//go:build e2e && linux

package install

import (
	"archive/zip"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// module is the module as programs of other people use it.
const module = "github.com/stead-io/stead"

// version is the same for every content, so that Go compiles only the packages that have changed since the last run.
const version = "v0.0.0-test"

// TestModule installs the command from a module proxy, and builds the smallest example as a module of its own. While Go
// looks for this module, the dependencies come from its cache, so that no other proxy is asked for the module's name.
func TestModule(t *testing.T) {
	fillCache(t)
	dir := t.TempDir()
	proxy := serveModule(t)
	proxies := "file://" + proxy + ",file://" + filepath.Join(goEnv(t, "GOMODCACHE"), "cache/download")
	// With the flags of a release, dependencies are compiled only once.
	environment := append(os.Environ(), "GOBIN="+dir, "GOSUMDB=off", "GOWORK=off", "CGO_ENABLED=0", "GOFLAGS="+os.Getenv("GOFLAGS")+" -modcacherw",
		"GOPROXY="+proxies, "GODEBUG=goindex=0") // the index would remember the files of the version
	run := func(in string, args ...string) string {
		t.Helper()
		command := exec.Command(args[0], args[1:]...)
		command.Dir, command.Env = in, environment
		return output(t, command)
	}
	run(dir, "go", "install", module+"/cmd/stead@"+version)
	if installed := run(dir, filepath.Join(dir, "stead"), "version"); !strings.Contains(installed, "0.1.") {
		t.Errorf("the installed command is %s", installed)
	}

	program := filepath.Join(dir, "counter")
	makeDirs(t, program)
	for _, name := range []string{"main.go", "handlers.go", "rooms.go", "keys.go"} {
		writeFile(t, filepath.Join(program, name), readFile(t, filepath.Join("../../examples/counter", name)))
	}
	run(program, "go", "mod", "init", "example.com/counter")
	run(program, "go", "get", module+"@"+version)
	// The module is found now. For the tests of dependencies, the program may get other versions than this module has.
	environment = append(environment, "GOPROXY="+proxies+","+goEnv(t, "GOPROXY"))
	if requests := run(program, "go", "mod", "tidy", "-x"); regexp.MustCompile(`# get http\S+/stead-io`).MatchString(requests) {
		t.Errorf("another proxy was asked for this module:\n%s", requests)
	}
	run(program, "go", "build", "-o", "counter")
	if used := run(program, "go", "version", "-m", "counter"); !strings.Contains(used, module+"\t"+version) {
		t.Errorf("the program was built with %s", used)
	}
}

// fillCache downloads the dependencies of all platforms. It fails if go.mod is not tidy.
func fillCache(t *testing.T) {
	t.Helper()
	tidy := exec.Command("go", "mod", "tidy", "-diff")
	tidy.Dir = "../.."
	output(t, tidy)
}

func goEnv(t *testing.T, name string) string {
	t.Helper()
	return strings.TrimSpace(output(t, exec.Command("go", "env", name)))
}

// serveModule writes this source to a directory that is a module proxy. The copy in Go's cache is deleted before and after the test.
func serveModule(t *testing.T) (proxy string) {
	t.Helper()
	lockCache(t)
	cache := goEnv(t, "GOMODCACHE")
	forget := func() {
		cached, _ := filepath.Glob(filepath.Join(cache, "cache/download", module, "@v", version+".*")) // the pattern is correct
		for _, path := range append(cached, filepath.Join(cache, module+"@"+version)) {
			if err := os.RemoveAll(path); err != nil {
				t.Error(err)
			}
		}
	}
	forget()
	t.Cleanup(forget)

	proxy = t.TempDir()
	versions := filepath.Join(proxy, module, "@v")
	makeDirs(t, versions)
	writeFile(t, filepath.Join(versions, "list"), version+"\n")
	writeFile(t, filepath.Join(versions, version+".info"), `{"Version": "`+version+`"}`)
	writeFile(t, filepath.Join(versions, version+".mod"), readFile(t, "../../go.mod"))
	writeFile(t, filepath.Join(versions, version+".zip"), zipped(t, sources(t), module+"@"+version+"/"))
	return proxy
}

// lockCache waits until no other run of this test uses the same version in Go's cache.
func lockCache(t *testing.T) {
	t.Helper()
	lock, err := os.OpenFile(filepath.Join(cacheDir(t), "module.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lock.Close() })
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
}

type source struct {
	name    string
	content []byte
}

// sources returns the files of the work tree. Like a module proxy, it leaves out other modules.
func sources(t *testing.T) (files []source) {
	t.Helper()
	list := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--deduplicate")
	list.Dir = "../.."
	for name := range strings.SplitSeq(strings.Trim(output(t, list), "\x00"), "\x00") {
		content, err := os.ReadFile(filepath.Join("../..", name))
		if os.IsNotExist(err) {
			continue // it is deleted, but not yet committed
		}
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, source{name, content})
	}
	for _, file := range slices.Clone(files) {
		if other, isModule := strings.CutSuffix(file.name, "/go.mod"); isModule {
			files = slices.DeleteFunc(files, func(file source) bool { return strings.HasPrefix(file.name, other+"/") })
		}
	}
	return files
}

func zipped(t *testing.T, files []source, prefix string) string {
	t.Helper()
	var content bytes.Buffer
	archive := zip.NewWriter(&content)
	for _, file := range files {
		writer, err := archive.Create(prefix + file.name)
		if err == nil {
			_, err = writer.Write(file.content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	return content.String()
}
