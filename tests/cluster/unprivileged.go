package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const nobody = 65534

// RunUnprivileged is Run as the user nobody, if the test runs as root. The process owns the directory own, which is made.
func RunUnprivileged(t testing.TB, own, name, path string, args ...string) *Process {
	t.Helper()
	return unprivileged(t, own, name, path, args).run()
}

func unprivileged(t testing.TB, own, name, path string, args []string) *Process {
	t.Helper()
	p := &Process{Name: name, t: t, dir: "/", path: path, args: args}
	err := os.MkdirAll(own, 0o700)
	if err == nil && os.Geteuid() == 0 {
		p.user, err = &syscall.Credential{Uid: nobody, Gid: nobody}, os.Chown(own, nobody, nobody)
	}
	if err != nil {
		t.Fatal(err)
	}
	Expose(t, filepath.Dir(own), path)
	return p
}

// Give makes files those of the user of RunUnprivileged.
func Give(t testing.TB, paths ...string) {
	t.Helper()
	for i := 0; os.Geteuid() == 0 && i < len(paths); i++ {
		if err := os.Chown(paths[i], nobody, nobody); err != nil {
			t.Fatal(err)
		}
	}
}

// Expose lets every user reach some temporary files.
func Expose(t testing.TB, paths ...string) {
	t.Helper()
	for _, path := range paths {
		for ; strings.HasPrefix(path, filepath.Clean(os.TempDir())+"/"); path = filepath.Dir(path) {
			if err := os.Chmod(path, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Share returns an exposed copy of a directory, since the repository may be out of other users' reach.
func Share(t testing.TB, dir string) string {
	t.Helper()
	shared := t.TempDir()
	if err := os.CopyFS(shared, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	Expose(t, shared)
	return shared
}
