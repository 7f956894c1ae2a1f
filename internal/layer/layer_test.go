package layer

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
)

// archiveOf gives each regular file its name as its content, unless it has a size.
func archiveOf(t testing.TB, headers ...tar.Header) []byte {
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	for _, header := range headers {
		content := ""
		if header.Typeflag == 0 && header.Size == 0 && !strings.HasSuffix(header.Name, "/") {
			content = header.Name
			header.Size = int64(len(content))
		}
		if err := writer.WriteHeader(&header); err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(writer, content) // Unpack fails without it
	}
	_ = writer.Close() // it fails after a size without content, and leaves the archive cut off
	return archive.Bytes()
}

func readerOf(archive []byte) *Reader {
	return NewReader(bytes.NewReader(archive), fmt.Sprintf("%x", sha256.Sum256(archive)))
}

func link(kind byte, name, target string) tar.Header {
	return tar.Header{Name: name, Typeflag: kind, Linkname: target}
}

// describe returns a line for each path below a directory.
func describe(t testing.TB, dir string) string {
	var lines strings.Builder
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil || path == dir {
			return err
		}
		more, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			content, _ := os.ReadFile(path)
			more = string(content)
		} else if size, _ := unix.Lgetxattr(path, opaqueAttribute, nil); size > 0 {
			more = "opaque"
		}
		fmt.Fprintln(&lines, strings.TrimSpace(fmt.Sprint(path[len(dir)+1:], " ", info.Mode(), " ", more)))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return lines.String()
}

func TestUnpack(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has overlayfs")
	}
	dir, then := t.TempDir(), time.Unix(1_000_000_000, 0)
	err := readerOf(archiveOf(t,
		tar.Header{Name: "./", Mode: 0o555},
		tar.Header{Name: "bin/", Mode: 0o2555, ModTime: then},
		tar.Header{Name: "bin/su", Mode: 0o4011, Uid: 7, ModTime: then, PAXRecords: map[string]string{"SCHILY.xattr.user.overlay.redirect": "/etc"}},
		link(tar.TypeLink, "bin/same", "./bin/su"),
		link(tar.TypeSymlink, "bin/log", "/dev/stdout"),
		tar.Header{Name: "dev/disk", Typeflag: tar.TypeBlock, Devmajor: 8},
		link(tar.TypeLink, "dev/again", "dev/disk"),
		tar.Header{Name: "/ko-app/absolute", Mode: 0o444},
		tar.Header{Name: "tmp/", Mode: 0o1777},
		link(tar.TypeSymlink, "twice", "bin/su"),
		tar.Header{Name: "twice", Mode: 0o600},
		tar.Header{Name: "var/.wh.gone"},
		tar.Header{Name: "var/.wh.anew"},
		tar.Header{Name: "var/anew/", Mode: 0o755},
		tar.Header{Name: "var/emptied/.wh..wh..opq"},
		tar.Header{Name: ".wh..wh.plnk/1.2"},
		tar.Header{Name: "was-dir/below/.wh.before"},
		link(tar.TypeSymlink, "was-dir", "bin"),
		tar.Header{Name: "was-dir/.wh.su"},
		tar.Header{Name: "was-dir/.wh..wh..opq"},
	)).Unpack(dir)
	const want = `bin drwxr-xr-x
bin/log Lrwxrwxrwx /dev/stdout
bin/same -rwx--x--x bin/su
bin/su -rwx--x--x bin/su
dev drwxr-xr-x
ko-app drwxr-xr-x
ko-app/absolute -rw-r--r-- /ko-app/absolute
tmp dtrwxrwxrwx
twice -rw------- twice
var drwxr-xr-x
var/anew drwxr-xr-x opaque
var/emptied drwxr-xr-x opaque
var/gone Dc---------
was-dir Lrwxrwxrwx bin
`
	if got := describe(t, dir); err != nil || got != want {
		t.Fatalf("%v:\n%s", err, got)
	}
	bin, _ := os.Stat(dir + "/bin")
	su, _ := os.Stat(dir + "/bin/su")
	same, _ := os.Stat(dir + "/bin/same")
	if !bin.ModTime().Equal(then) || !su.ModTime().Equal(then) || !os.SameFile(su, same) {
		t.Errorf("the times are %v and %v, or the hard link is a copy", bin.ModTime(), su.ModTime())
	}
	if _, err := unix.Getxattr(dir+"/bin/su", "user.overlay.redirect", nil); err == nil {
		t.Error("a file has kept its attribute")
	}
}

// TestRefusals: the command, which only reads a layer, refuses what a node does.
func TestRefusals(t *testing.T) {
	outside := t.TempDir()
	f := func(want string, headers ...tar.Header) {
		t.Helper()
		dir, archive := filepath.Join(outside, "layer"), archiveOf(t, headers...)
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		for _, err := range []error{readerOf(archive).Each(func(Entry) error { return nil }), readerOf(archive).Unpack(dir)} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		if err := os.RemoveAll(dir); err != nil || describe(t, outside) != "" {
			t.Fatalf("%v; outside is:\n%s", err, describe(t, outside))
		}
	}
	f("leads outside", tar.Header{Name: "../file"})
	f("leads outside", tar.Header{Name: "/a/../../file"})
	f("leads outside", tar.Header{Name: "../.wh.layer"})
	f("leads outside", link(tar.TypeLink, "file", "../other"))
	f(`leads through "up"`, link(tar.TypeSymlink, "up", ".."), tar.Header{Name: "up/file"})
	f(`leads through "up"`, link(tar.TypeSymlink, "up", outside), tar.Header{Name: "up/a/file"})
	f(`leads through "also"`, link(tar.TypeSymlink, "up", ".."), link(tar.TypeLink, "also", "up"), tar.Header{Name: "also/file"})
	f("no earlier file", link(tar.TypeSymlink, "up", ".."), link(tar.TypeLink, "file", "up/other"))
	f("no earlier file", tar.Header{Name: "file"}, link(tar.TypeLink, "file", "file"))
	f("and then is none", tar.Header{Name: "dir/file"}, link(tar.TypeSymlink, "dir", ".."))
	f("and then is none", link(tar.TypeSymlink, ".", ".."))
	f("removes no file", tar.Header{Name: ".wh..."})
	f("must have 1 to", link(tar.TypeSymlink, "empty", ""))
	f("too long", tar.Header{Name: strings.Repeat("a/", pathMax) + "b"})
	f("too long", tar.Header{Name: strings.Repeat("a", nameMax+1)})
	f("can have 8 GiB", tar.Header{Name: "small"}, tar.Header{Name: "large", Size: api.LayerSizeMax})
	f("unexpected EOF", tar.Header{Name: "cut", Size: 1000})
}

func TestWrongDigest(t *testing.T) {
	archive := archiveOf(t, tar.Header{Name: "file"})
	reader := readerOf(archive)
	archive[512]++
	if err := reader.Unpack(t.TempDir()); !strings.Contains(fmt.Sprint(err), "has the digest") {
		t.Error(err)
	}
}

// TestTooManyFiles uses directories that the archive does not list, so that it can be small.
func TestTooManyFiles(t *testing.T) {
	tier.Long(t)
	const depth = 100
	var headers []tar.Header
	for i := range api.LayerFilesMax/depth + 1 {
		headers = append(headers, tar.Header{Name: fmt.Sprint(i, strings.Repeat("/a", depth-1))})
	}
	visited := 0
	err := readerOf(archiveOf(t, headers...)).Each(func(Entry) error { visited++; return nil })
	if !strings.Contains(fmt.Sprint(err), "can have 500000 files") || visited != api.LayerFilesMax {
		t.Errorf("%v after %d files", err, visited)
	}
}

// FuzzUnpack: nothing outside changes, and a node can unpack whatever the command accepts.
func FuzzUnpack(f *testing.F) {
	f.Add(archiveOf(f, link(tar.TypeSymlink, "a/up", "../.."), link(tar.TypeLink, "b", "a/up"), tar.Header{Name: "b"}, tar.Header{Name: "a/.wh.c"}))
	f.Fuzz(func(t *testing.T, archive []byte) {
		reader, outside := readerOf(archive), t.TempDir()
		refusal := reader.Each(func(Entry) error { return nil })
		if reader.Room() > 1<<20 || runtime.GOOS != "linux" {
			return
		}
		dir := filepath.Join(outside, "layer")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := readerOf(archive).Unpack(dir); (err == nil) != (refusal == nil) {
			t.Errorf("reading gives %v, and unpacking %v", refusal, err)
		}
		if entries, _ := os.ReadDir(outside); len(entries) != 1 {
			t.Errorf("outside is %v", entries)
		}
	})
}
