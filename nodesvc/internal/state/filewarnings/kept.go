package filewarnings

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
)

// Kept returns the regular files that were set aside from a key. File is the whole path that each had, not encoded.
func (l *List) Kept(owner Owner) (kept []api.KeptFile, err error) {
	entries, err := os.ReadDir(l.config.Aside)
	if owner.Path == "" || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	origins := l.origins()
	for _, entry := range entries {
		parts := asideForm.FindStringSubmatch(entry.Name())
		if parts == nil || parts[5] != "" || !entry.Type().IsRegular() {
			continue
		}
		escaped, life := cutLife(parts[2])
		file := api.KeptFile{Name: entry.Name(), File: origins[entry.Name()], Version: api.KeptOfDisk, Life: life}
		if path, err := url.PathUnescape(escaped); err == nil && len(escaped) <= asideNameMax {
			file.File = owner.Root + path
		} else if file.File == "" && parts[4] == endingStored {
			file.File = originOf(filepath.Join(l.config.Aside, entry.Name()))
		}
		if mayHave, _ := owner.hasName(escaped); !mayHave || file.File != "" && !owner.has(file.File) {
			continue
		}
		if parts[4] == endingPart || file.File == "" {
			file.Version = api.KeptUnusable
		} else if parts[4] == endingStored {
			file.Version = api.KeptOfReplicas
		}
		if info, err := entry.Info(); err == nil { // otherwise it was just deleted
			file.Time, _ = time.Parse(timeLayout, parts[3])
			file.Bytes = info.Size()
			kept = append(kept, file)
		}
	}
	return kept, err
}

// OpenKept opens a file that was set aside, or its log or journal. It may be whatever a service has left, so only a regular file counts.
func (l *List) OpenKept(name string) (*os.File, error) {
	if !asideForm.MatchString(name) || strings.Contains(name, "/") {
		return nil, fs.ErrNotExist
	}
	file, err := os.OpenFile(filepath.Join(l.config.Aside, name), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(fs.ErrNotExist, file.Close())
	}
	return file, nil
}

// StoredBytesMin is the size as which a small copy counts, so that a limit on their bytes is one on their number, too.
const StoredBytesMin = 64 << 10

// StoredBytes returns the size of the files in a directory that have a StoredName: of all, and of those whose paths have a prefix.
func StoredBytes(aside, prefix string) (all, some int64) {
	prefix = url.PathEscape(prefix)
	prefix = prefix[:min(len(prefix), asideNameMax/2)] // a long name loses its middle
	entries, _ := os.ReadDir(aside)                    // there may be none
	for _, entry := range entries {
		if ending := filepath.Ext(entry.Name()); ending == "."+endingStored || ending == "."+endingPart {
			if info, err := entry.Info(); err == nil {
				size := max(info.Size(), StoredBytesMin)
				if all += size; strings.HasPrefix(entry.Name(), prefix) {
					some += size
				}
			}
		}
	}
	return all, some
}
