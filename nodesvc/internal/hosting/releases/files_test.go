package releases

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
)

// placeArchive has a new process get a release whose only piece has these empty files.
func placeArchive(t *testing.T, dir string, headers ...tar.Header) (placed string, reads int, err error) {
	var piece bytes.Buffer
	writer := tar.NewWriter(&piece)
	for _, header := range headers {
		if header.Mode = 0o644; writer.WriteHeader(&header) != nil {
			t.Fatal(header)
		}
	}
	t.Cleanup(func() { _ = safedir.RemoveAll(dir) })
	f := files{dir: dir, open: t.Context(), running: new(sync.WaitGroup), placed: make(map[string]*placing)}
	f.damaged = func(path, _ string) { _ = os.WriteFile(dir+"/told", []byte(path), 0o600) }
	f.read = func(context.Context, string) ([]byte, error) { reads++; return piece.Bytes(), nil }
	p, err := f.get(t.Context(), api.Release{Pieces: []string{"only"}})
	f.running.Wait()
	return p.path(), reads, err
}

func TestFilesStayInTheirDirectory(t *testing.T) {
	dir := t.TempDir()
	link := func(name, target string) tar.Header {
		return tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target}
	}
	for _, headers := range [][]tar.Header{
		{{Name: "../../outside"}}, {{Name: dir + "/outside"}}, {link("up", "../..")}, {link("here", "."), link("here/up", "..")},
	} {
		_, _, err := placeArchive(t, dir, headers...)
		if left, _ := os.ReadDir(dir); err == nil || len(left) > 0 {
			t.Errorf("%s: %v, and %v is left", headers[0].Name, err, left)
		}
	}
}

func TestChangedFilesAreFetchedAgain(t *testing.T) {
	dir := t.TempDir()
	expect := func(want int) string {
		t.Helper()
		placed, reads, err := placeArchive(t, dir, tar.Header{Name: "app"})
		if content, readErr := os.ReadFile(placed + "/app"); err != nil || readErr != nil || len(content) > 0 || reads != want {
			t.Fatalf("%q after %d reads: %v, %v", content, reads, err, readErr)
		}
		return placed + "/app"
	}
	expect(1)
	app := expect(0)
	if err := errors.Join(os.Chmod(app, 0o644), os.WriteFile(app, []byte("changed"), 0)); err != nil {
		t.Fatal(err)
	}
	expect(1)
	if told, err := os.ReadFile(dir + "/told"); string(told) != app {
		t.Errorf("the operator is told of %q: %v", told, err)
	}
}

// TestDamageWhileInUse: a small release is put right before the next start, a large one during it. A file that a program adds is no damage.
func TestDamageWhileInUse(t *testing.T) {
	for _, size := range []int64{1, quickMax} {
		var piece bytes.Buffer
		writer, dir, damaged := tar.NewWriter(&piece), t.TempDir(), 0
		t.Cleanup(func() { _ = safedir.RemoveAll(dir) })
		_ = writer.WriteHeader(&tar.Header{Name: "app", Mode: 0o644, Size: size}) // get fails if the piece is wrong
		_, _ = writer.Write(make([]byte, size))
		f := files{dir: dir, open: t.Context(), running: new(sync.WaitGroup), placed: make(map[string]*placing)}
		f.read = func(context.Context, string) ([]byte, error) { return piece.Bytes(), nil }
		f.damaged = func(_, _ string) { damaged++ }
		start := func() string {
			p, err := f.get(t.Context(), api.Release{Pieces: []string{"only"}})
			if f.running.Wait(); err != nil {
				t.Fatal(err)
			}
			p.restsUntil.Store(new(time.Time))
			return p.dir
		}
		for i, change := range []func(string) error{
			func(dir string) error {
				return errors.Join(os.Chmod(dir, 0o755), os.WriteFile(dir+"/cache", nil, 0o600))
			},
			func(dir string) error {
				return errors.Join(os.Chmod(dir+"/app", 0o644), os.WriteFile(dir+"/app", []byte{1}, 0))
			},
			safedir.RemoveAll,
		} {
			if err := change(start()); err != nil {
				t.Fatal(err)
			}
			if size == quickMax {
				start()
			}
			if content, err := os.ReadFile(start() + "/app"); !bytes.Equal(content, make([]byte, size)) || damaged != i {
				t.Errorf("change %d of %d bytes: %d are left after %d warnings: %v", i, size, len(content), damaged, err)
			}
		}
	}
}
