package dirtar

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"testing"
)

// TestTextLinks: a link to outside needs both the mark and a reader that allows it.
func TestTextLinks(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	check(t, os.Symlink("/usr/themes", from+"/absolute"), os.Symlink("../../lib/./x", from+"/relative"), os.Symlink("absolute/dark", from+"/through"))
	var first, second bytes.Buffer
	check(t, WriteWithTextLinks(&first, from), ExtractWithTextLinks(bytes.NewReader(first.Bytes()), to), WriteWithTextLinks(&second, to))
	if target, _ := os.Readlink(to + "/relative"); !bytes.Equal(first.Bytes(), second.Bytes()) || target != "../../lib/./x" {
		t.Errorf("the archives differ, or the target is %s", target)
	}
	if err := Extract(&first, t.TempDir()); !errors.As(err, new(*OutsideError)) {
		t.Errorf("a reader that does not allow them: %v", err)
	}
	unmarked := archiveOfHeaders(t, &tar.Header{Typeflag: tar.TypeSymlink, Name: "link", Linkname: "/usr"})
	if err := ExtractWithTextLinks(unmarked, t.TempDir()); !errors.As(err, new(*OutsideError)) {
		t.Errorf("a link without the mark: %v", err)
	}
}

func TestTextLinkIsNotFollowed(t *testing.T) {
	outside := t.TempDir()
	link := &tar.Header{Typeflag: tar.TypeSymlink, Name: "link", Linkname: outside}
	MarkAsText(link)
	for _, next := range []*tar.Header{{Typeflag: tar.TypeReg, Name: "link/file"}, {Typeflag: tar.TypeDir, Name: "link/dir"}, {Typeflag: tar.TypeDir, Name: "link"}} {
		err := ExtractWithTextLinks(archiveOfHeaders(t, link, next), t.TempDir())
		if entries, _ := os.ReadDir(outside); err == nil || len(entries) > 0 {
			t.Errorf("%s: %v, and outside is %v", next.Name, err, entries)
		}
	}
}

func archiveOfHeaders(t *testing.T, headers ...*tar.Header) *bytes.Buffer {
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	for _, header := range headers {
		check(t, writer.WriteHeader(header))
	}
	check(t, writer.Close())
	return &archive
}
