// Package layers makes the layers of small images for tests, as the directories that a node has after it has unpacked them.
package layers

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Endings of an entry.
const (
	Deleted = " is deleted" // the lower layers' file is hidden
	Opaque  = " is opaque"  // a directory that hides what the lower layers have in it
)

// Of returns a layer with entries such as "dir/", "file=content", "link->target", or a path with one of the endings. A file that begins with
// #! can be executed.
func Of(t testing.TB, entries ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, entry := range entries {
		if err := add(dir, entry); err != nil {
			t.Fatalf("cannot add %q to a layer: %v", entry, err)
		}
	}
	return dir
}

var entryForm = regexp.MustCompile(`(?s)^(.*?)(=|->|` + Deleted + `$|` + Opaque + `$|/$)(.*)$`)

func add(dir, entry string) error {
	parts := entryForm.FindStringSubmatch(entry)
	if parts == nil {
		return errors.New("it has no known form")
	}
	name, kind, rest := filepath.Join(dir, parts[1]), parts[2], parts[3]
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	switch {
	case kind == "/":
		return os.MkdirAll(name, 0o755)
	case kind == "->":
		return os.Symlink(rest, name)
	case kind == Deleted:
		return unix.Mknod(name, unix.S_IFCHR, 0)
	case kind == Opaque:
		return errors.Join(os.MkdirAll(name, 0o755), unix.Setxattr(name, "user.overlay.opaque", []byte("y"), 0))
	case strings.HasPrefix(rest, "#!"):
		return os.WriteFile(name, []byte(rest), 0o755)
	default:
		return os.WriteFile(name, []byte(rest), 0o644)
	}
}

var libraryPath = regexp.MustCompile(`(/\S+) \(0x`)

// OfPrograms returns a layer that has /tmp, and copies of some of the machine's programs in /bin, with their libraries. It skips the test
// if one is not installed.
func OfPrograms(t testing.TB, programs ...string) string {
	t.Helper()
	dir := Of(t, "tmp/")
	for _, program := range programs {
		path, err := exec.LookPath(program)
		if err != nil {
			t.Skipf("%s is not installed", program)
		}
		copyFile(t, path, filepath.Join(dir, "bin", filepath.Base(program)))
		needed, _ := exec.Command("ldd", path).Output() // it fails for a static program
		for _, library := range libraryPath.FindAllStringSubmatch(string(needed), -1) {
			copyFile(t, library[1], filepath.Join(dir, library[1]))
		}
	}
	return dir
}

func copyFile(t testing.TB, from, to string) {
	t.Helper()
	if _, err := os.Stat(to); err == nil {
		return
	}
	content, err := os.ReadFile(from)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, content, 0o755)); err != nil {
		t.Fatal(err)
	}
}
