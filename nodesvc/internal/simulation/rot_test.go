package simulation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const pageSize = 4 << 10

// A rot damages a file that has some content, at an offset.
type rot struct {
	name   string
	damage func(disk *vfs.MemFS, name string, content []byte, at int) error
}

var rots = []rot{
	{"a flipped bit", func(disk *vfs.MemFS, name string, content []byte, at int) error {
		if len(content) == 0 {
			return nil
		}
		return overwrite(disk, name, at, []byte{content[at] ^ 1<<(at%8)})
	}},
	{"a zeroed page", func(disk *vfs.MemFS, name string, content []byte, at int) error {
		at -= at % pageSize
		return overwrite(disk, name, at, make([]byte, min(pageSize, len(content)-at)))
	}},
	// MemFS cannot truncate. A process that has the file open goes on with the old one, so its later writes are lost too.
	{"truncation", func(disk *vfs.MemFS, name string, content []byte, at int) error {
		file, err := disk.Create(name, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		_, err = file.Write(content[:at])
		return errors.Join(err, file.Sync(), file.Close(), syncDir(disk, path.Dir(name)))
	}},
	{"loss", func(disk *vfs.MemFS, name string, _ []byte, _ int) error {
		return errors.Join(disk.Remove(name), syncDir(disk, path.Dir(name)))
	}},
}

func overwrite(disk *vfs.MemFS, name string, at int, data []byte) error {
	file, err := disk.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(data, int64(at))
	return errors.Join(err, file.Sync(), file.Close())
}

func syncDir(disk *vfs.MemFS, name string) error {
	dir, err := disk.OpenDir(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// rotFile damages one file of a disk, and says how. Every third time it is a write-ahead file of the log. Otherwise each kind of file
// is as likely as any other. Half of the damage is near the end of what was written.
func rotFile(t *testing.T, disk *vfs.MemFS, random *rand.Rand) string {
	byKind := make(map[string][]string)
	addFiles(disk, dataDir, byKind)
	names := byKind[slices.Sorted(maps.Keys(byKind))[random.IntN(len(byKind))]]
	if logs := byKind[dataDir+"/log/.log"]; random.IntN(3) == 0 {
		names = logs
	}
	name, how := names[random.IntN(len(names))], rots[random.IntN(len(rots))]
	file, err := disk.Open(name)
	if err != nil {
		return "nothing: " + err.Error() // the process has just removed it
	}
	content, err := io.ReadAll(file)
	written := max(1, len(bytes.TrimRight(content, "\x00")))
	at := written - 1 - random.IntN([]int{written, min(written, pageSize)}[random.IntN(2)])
	if err = cmp.Or(err, file.Close(), how.damage(disk, name, content, at)); err != nil {
		t.Errorf("cannot damage %s: %v", name, err)
	}
	return fmt.Sprintf("%s in %s, at byte %d of %d", how.name, name, at, written)
}

// addFiles adds the files below a directory to those of their kind, which is their path without digits.
func addFiles(disk *vfs.MemFS, dir string, byKind map[string][]string) {
	names, _ := disk.List(dir)
	slices.Sort(names)
	for _, name := range names {
		name = path.Join(dir, name)
		if info, err := disk.Stat(name); err == nil && info.IsDir() {
			addFiles(disk, name, byKind)
		} else if err == nil && path.Base(name) != "LOCK" {
			kind := strings.Join(strings.FieldsFunc(name, func(r rune) bool { return '0' <= r && r <= '9' }), "")
			byKind[kind] = append(byKind[kind], name)
		}
	}
}
