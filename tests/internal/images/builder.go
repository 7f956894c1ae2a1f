// Package images builds the layers of container images from the programs that are installed on this machine, as a Dockerfile would from
// packages. It needs Debian. Package tinyimage makes an image of the layers, and serves it.
package images

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/tinyimage"
)

// libraryPath matches a file in the output of ldd.
var libraryPath = regexp.MustCompile(`(/\S+) \(0x`)

// unneeded are names of directories that slim images lack too.
var unneeded = regexp.MustCompile(`^/usr/share/(doc|man|lintian)(/|$)|^/usr/lib/python[\d.]+/(config-[^/]+|test)$`)

// Builder collects files, one layer after the other. Its paths are absolute.
type Builder struct {
	t       testing.TB
	layers  [][]byte
	entries []tinyimage.Entry
	inLayer map[string]bool
	copied  map[string]bool // paths of this machine that some layer has
}

// NewBuilder returns a Builder without files.
func NewBuilder(t testing.TB) *Builder {
	return &Builder{t: t, inLayer: make(map[string]bool), copied: make(map[string]bool)}
}

// Base adds a layer with two shells, the usual tools, and the users root and www-data.
func (b *Builder) Base() {
	b.Commands(strings.Fields("sh bash env id cat cp mv rm ln mkdir chown chmod sleep ls find grep sed tar gzip")...)
	b.Copy("/bin/sh")
	b.Directory("/tmp", 0o1777)
	b.Directory("/run", 0o755)
	b.Link("/var/run", "/run")
	b.Write("/etc/passwd", "root:x:0:0::/root:/bin/sh\nwww-data:x:33:33::/var/www:/bin/false\n")
	b.Write("/etc/group", "root:x:0:\nwww-data:x:33:\n")
	b.EndLayer()
}

// Commands copies programs in PATH.
func (b *Builder) Commands(names ...string) {
	b.t.Helper()
	for _, name := range names {
		path, err := exec.LookPath(name)
		b.check(err)
		b.Copy(path)
	}
}

// Packages copies the files of Debian's packages, but not those of their dependencies.
func (b *Builder) Packages(names ...string) {
	b.t.Helper()
	list, err := exec.Command("dpkg-query", append([]string{"--listfiles"}, names...)...).Output()
	b.check(err)
	for path := range strings.SplitSeq(string(list), "\n") {
		if info, err := os.Lstat(path); err == nil && !info.IsDir() {
			b.Copy(path)
		}
	}
}

// Copy copies files and directories of this machine to the same paths, with the targets of their links and the libraries that they load.
func (b *Builder) Copy(paths ...string) {
	for _, path := range paths {
		real := b.resolve(path)
		if _, err := os.Lstat(real); err != nil || b.copied[real] || unneeded.MatchString(real) {
			continue // packages have links that lead nowhere
		}
		b.copied[real] = true
		for _, name := range b.copyOne(real, real) {
			b.Copy(filepath.Join(real, name))
		}
	}
}

// resolve returns a path without symbolic links, and adds those by which it leads there.
func (b *Builder) resolve(path string) string {
	if path == "/" {
		return path
	}
	path = filepath.Join(b.resolve(filepath.Dir(path)), filepath.Base(path))
	target, err := os.Readlink(path)
	if err != nil {
		return path
	}
	if !b.copied[path] {
		b.copied[path] = true
		b.Link(path, target)
	}
	if !filepath.IsAbs(target) {
		target = filepath.Join(filepath.Dir(path), target)
	}
	return b.resolve(target)
}

// CopyTo copies a file or directory to another path, with the libraries that it loads. Its links stay as they are.
func (b *Builder) CopyTo(from, to string) {
	if target, err := os.Readlink(from); err == nil {
		b.Link(to, target)
		return
	}
	for _, name := range b.copyOne(from, to) {
		b.CopyTo(filepath.Join(from, name), filepath.Join(to, name))
	}
}

// copyOne copies a file, or a directory without its content. It returns the names in the directory.
func (b *Builder) copyOne(from, to string) (names []string) {
	info, err := os.Stat(from)
	b.check(err)
	header := tar.Header{Name: to, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime().Truncate(time.Second)} // Python's caches name the time
	if info.IsDir() {
		header.Typeflag = tar.TypeDir
		b.add(tinyimage.Entry{Header: header})
		entries, err := os.ReadDir(from)
		b.check(err)
		for _, entry := range entries {
			names = append(names, entry.Name())
		}
		return names
	}
	content, err := os.ReadFile(from)
	b.check(err)
	header.Size = int64(len(content))
	b.add(tinyimage.Entry{Header: header, Content: content})
	if program, err := elf.NewFile(bytes.NewReader(content)); err == nil {
		b.copyLibraries(from, program)
	}
	return nil
}

func (b *Builder) copyLibraries(path string, program *elf.File) {
	if section := program.Section(".interp"); section != nil { // ldd does not name the loader of a program without libraries
		loader, err := section.Data()
		b.check(err)
		b.Copy(strings.TrimRight(string(loader), "\x00"))
	}
	output, _ := exec.Command("ldd", path).Output() // it fails for a static program
	for _, match := range libraryPath.FindAllStringSubmatch(string(output), -1) {
		b.Copy(match[1])
	}
}

// Write adds a file that anybody may run.
func (b *Builder) Write(path, content string) { b.add(tinyimage.File(path, content)) }

// Link adds a symbolic link.
func (b *Builder) Link(path, target string) { b.add(tinyimage.Symlink(path, target)) }

// Directory adds an empty directory.
func (b *Builder) Directory(path string, mode int64) {
	b.add(tinyimage.Entry{Name: path, Typeflag: tar.TypeDir, Mode: mode})
}

// User adds a user with its group to those of Base.
func (b *Builder) User(name, id string) {
	b.Write("/etc/passwd", "root:x:0:0::/root:/bin/sh\n"+name+":x:"+id+":"+id+"::/home/"+name+":/bin/sh\n")
	b.Write("/etc/group", "root:x:0:\n"+name+":x:"+id+":\n")
}

// Remove adds a whiteout for a path of a lower layer.
func (b *Builder) Remove(path string) {
	b.Write(filepath.Join(filepath.Dir(path), ".wh."+filepath.Base(path)), "")
}

func (b *Builder) add(entry tinyimage.Entry) {
	path := entry.Name
	if path == "/" || b.inLayer[path] {
		return
	}
	b.Directory(filepath.Dir(path), 0o755)
	b.inLayer[path] = true
	entry.Name = path[1:]
	b.entries = append(b.entries, entry)
}

// EndLayer makes a layer of what was added since the last one, if anything.
func (b *Builder) EndLayer() {
	if len(b.entries) > 0 {
		b.layers = append(b.layers, tinyimage.Layer(b.t, b.entries...))
	}
	b.entries = nil
	clear(b.inLayer)
}

// Layers ends the layer, and returns all as tar archives, the lowest first.
func (b *Builder) Layers() [][]byte {
	b.EndLayer()
	return slices.Clone(b.layers)
}

func (b *Builder) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}
