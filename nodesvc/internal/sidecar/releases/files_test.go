package releases

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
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
	t.Cleanup(func() { _ = dirtar.RemoveAll(dir) })
	f := files{dir: dir, open: t.Context(), running: new(sync.WaitGroup), placed: make(map[string]*placing)}
	f.read = func(context.Context, string) ([]byte, error) { reads++; return piece.Bytes(), nil }
	placed, err = f.get(t.Context(), api.Release{Pieces: []string{"only"}})
	f.running.Wait()
	return placed, reads, err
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
}
