package dirtar

import (
	"archive/tar"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/safedir"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// TestRoundTrip: a copy has the same archive, so the same bytes, modes and times. Pipes and SQLite's index are left out.
func TestRoundTrip(t *testing.T) {
	from, to := t.TempDir()+"/from", t.TempDir()+"/to"
	defer func() { check(t, safedir.RemoveAll(from), safedir.RemoveAll(to)) }()
	check(t, os.MkdirAll(from+"/locked/empty", 0o750), os.Mkdir(to, 0o700))
	for _, name := range []string{".secret", "a.db", "a.db-shm", "a.db-wal", "b-shm", "b-wal", "locked/page"} {
		check(t, os.WriteFile(filepath.Join(from, name), []byte("SQLite format 3\x00"+name), 0o640))
	}
	check(t, os.Symlink("../.secret", from+"/locked/link"), syscall.Mkfifo(from+"/pipe", 0o600),
		os.Chtimes(from+"/locked", time.Time{}, time.Unix(1e9, 123)), os.Chmod(from+"/locked", 0o500))
	var first, second bytes.Buffer
	check(t, Write(&first, from), Extract(bytes.NewReader(first.Bytes()), to), Write(&second, to))
	if !bytes.Equal(first.Bytes(), second.Bytes()) {
		t.Error("the archives differ")
	}
	var names []string
	check(t, fs.WalkDir(os.DirFS(to), ".", func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	if want := strings.Fields(". .secret a.db a.db-wal b-shm b-wal locked locked/empty locked/link locked/page"); !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
	if content, err := os.ReadFile(to + "/locked/link"); string(content) != "SQLite format 3\x00.secret" {
		t.Errorf("%q, %v", content, err)
	}
}

func TestWriteRefusesLinkToOutside(t *testing.T) {
	for _, target := range []string{"../other", t.TempDir()} {
		dir := t.TempDir()
		check(t, os.Symlink(target, dir+"/link"))
		if err := Write(new(bytes.Buffer), dir); err == nil || !strings.Contains(err.Error(), "link is a symbolic link") {
			t.Errorf("%s: %v", target, err)
		}
	}
}

// TestExtractRefuses: a bad archive is an error, and changes nothing outside of the directory.
func TestExtractRefuses(t *testing.T) {
	outer := t.TempDir()
	check(t, os.WriteFile(outer+"/other", nil, 0o600))
	f := func(headers ...tar.Header) {
		t.Helper()
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		for _, h := range headers {
			check(t, w.WriteHeader(&h))
		}
		check(t, os.Mkdir(outer+"/dir", 0o700))
		err := Extract(&archive, outer+"/dir")
		check(t, safedir.RemoveAll(outer+"/dir"))
		if entries, _ := os.ReadDir(outer); err == nil || len(entries) != 1 {
			t.Errorf("%s: the error is %v, and outside are %v", headers[0].Name, err, entries)
		}
	}
	link := func(name, target string) tar.Header {
		return tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target}
	}
	f(tar.Header{Name: "../new"})
	f(tar.Header{Name: outer + "/new"})
	f(link("up", ".."))
	f(link("absolute", outer))
	f(link("here", "."), link("here/up", ".."), tar.Header{Name: "up/new"})
	f(tar.Header{Name: "hard", Typeflag: tar.TypeLink, Linkname: "../other"})
	f(tar.Header{Name: "twice"}, tar.Header{Name: "twice"})
	f(tar.Header{Name: "pipe", Typeflag: tar.TypeFifo})
	f(tar.Header{Name: "cut short", Size: 10})
}
