package dirstore

import (
	"archive/tar"
	"bufio"
	"errors"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
)

// WriteArchive writes the directory as a tar archive, as dirtar.Write would. Absolute links become relative. With FormImage they stay as
// they are, as dirtar.WriteWithTextLinks would write them.
func (s *Stored) WriteArchive(w io.Writer) error {
	buffered := bufio.NewWriterSize(w, 64<<10)
	archive := tar.NewWriter(buffered)
	paths := s.Index.Paths()
	slices.SortFunc(paths, func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) })
	targetOf := func(name string) string { return s.relativeTarget(s.Index.Entries[name].Entry) }
	for _, name := range paths {
		e := s.Index.Entries[name].Entry
		header := dirtar.Header(name, e.FileMode(), e.ModifiedAt(), e.Size, s.relativeTarget(e))
		dirtar.AddExtended(header, e.Attributes)
		if e.Kind == KindLink && s.Index.Form == FormImage && safedir.LeadsOutside("", name, targetOf) {
			dirtar.MarkAsText(header)
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if err := WriteContent(archive, s.Files, e); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), buffered.Flush())
}

// relativeTarget returns the target of a link as one that stays inside of the directory, wherever that is unpacked. Text stays as it is.
func (s *Stored) relativeTarget(link Entry) string {
	dir := path.Dir(link.Path)
	below, isAbsolute := strings.CutPrefix(link.Target, RootMark)
	full := path.Join(dir, link.Target)
	entryAt := func(name string) Entry { return s.Index.Entries[name].Entry }
	switch {
	case isAbsolute:
	case s.Index.Form == FormImage:
		return link.Target
	case strings.HasPrefix(full, "../"): // it leaves the directory, and returns
		names := strings.Split(full, "/")
		below = path.Join(names[min(2*strings.Count(full, "../"), len(names)):]...)
	case link.Kind == KindLink && LeadsOutside("/\x01", link.Path, entryAt):
		return path.Clean(link.Target) // earlier versions have judged it by this text
	default:
		return link.Target
	}
	target, _ := filepath.Rel("/"+dir, "/"+below) // cannot fail: both are absolute
	return target
}
