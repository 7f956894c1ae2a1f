package keydir

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/stead-io/stead/api"
)

// A tenant decides what its directory has, and so how much work it is. Sizes and counts are checked before any file is read, and an
// operator can interrupt the rest.
const (
	// uncheckedMax is by how many bytes cuts let a directory grow before one asks Cut.MayGrow again, which reads the store.
	uncheckedMax = 1 << 20
	// interruptAfter is how long a cut or a wake goes on although it is unwanted.
	interruptAfter = 5 * time.Second
)

// ErrInterrupted ends the work for a key, see Config.IsUnwanted.
var ErrInterrupted = fmt.Errorf("an operator has interrupted the work on the key's files (%w)", context.Canceled)

func (h *Host) checkWanted(key []byte, began time.Time) error {
	if h.config.IsUnwanted != nil && time.Since(began) > interruptAfter && h.config.IsUnwanted(key) {
		return ErrInterrupted
	}
	return nil
}

// checkWanted returns an error if the cut or the store has failed, or the cut is interrupted.
func (c *cut) checkWanted() error {
	c.failed = cmp.Or(c.failed, c.host.checkStore(), c.host.checkWanted(c.key, c.began))
	return c.failed
}

// checkPath ends a survey that has found more than a directory can have. All keys share the watches of the sidecar's user.
func (s *survey) checkPath(name string, found sighting) error {
	switch {
	case len(s.seen) > 2*max(FilesMax, len(s.index.entries)): // a renamed file is seen twice
		return errTooMany()
	case found.info != nil && found.info.IsDir() && s.watches[name] == nil && s.index.entries[name].kind != kindDirectory &&
		s.host.watchesMax > 0 && len(s.watches) >= s.host.watchesMax:
		return &Refusal{name, fmt.Errorf("its key has %d directories, which take half of the inotify watches", len(s.watches)),
			"keep fewer, or raise the sysctl fs.inotify.max_user_watches"}
	}
	return s.checkWanted()
}

func errTooMany() error {
	return &Refusal{".", fmt.Errorf("it has more than %d files", FilesMax), "keep fewer, or leave some out with --exclude"}
}

// growthOf returns by how many bytes the cut changes the size of the directory, if it reads what it has seen. As in the store, holes
// count, and each name of a file does.
func (c *cut) growthOf(seen map[string]sighting) (bytes int64) {
	const sizeMax = 1 << 43 // so that no sum overflows
	for name, v := range c.next {
		if _, isSeen := seen[name]; !isSeen {
			bytes += v.size - c.index.entries[name].size
		}
	}
	for name, found := range seen {
		stored := c.index.entries[name]
		base, suffix := splitBeside(name)
		switch {
		case found.info == nil || !found.info.Mode().IsRegular() || suffix != "" && c.databaseAt(base) != nil:
			bytes -= stored.size
		case stored.kind != kindDatabase || found.info.Size() > stored.size: // otherwise the rest is in its log
			bytes += min(found.info.Size(), sizeMax) - stored.size
		}
	}
	return bytes
}

func (s *survey) checkGrowth() error { return s.allow(s.growthOf(s.seen)) }

// checkSize is checkGrowth for a file that turns out to have another size than the survey has seen.
func (s *survey) checkSize(name string, size int64) error {
	if more := size - max(s.seen[name].info.Size(), s.index.entries[name].size); more > uncheckedMax {
		return s.allow(s.growthOf(s.seen) + more)
	}
	return nil
}

func (c *cut) allow(growth int64) error {
	if c.MayGrow != nil && c.failed == nil && growth > c.growth && c.grown+growth > uncheckedMax {
		c.failed, c.growth = c.MayGrow(growth), growth
	}
	return c.failed
}

// checkRoom asks Config.MayPlace before a wake writes the files that are missing.
func (p *placement) checkRoom(paths []string) error {
	bytes, linked := uint64(0), make(map[uint64]bool)
	for _, name := range paths {
		if _, isRight := p.stamps.files[name]; isRight {
			continue
		}
		if e := p.stored.index.entries[name]; e.kind.hasContent() && !linked[e.links] {
			bytes, linked[e.links] = bytes+uint64(e.size)+pageSize, e.links != 0
		}
	}
	if bytes == 0 || !p.isWake || p.host.config.MayPlace == nil {
		return nil
	}
	return p.host.config.MayPlace(bytes)
}

// wantedWriter fails when its placement is interrupted.
type wantedWriter struct {
	io.Writer
	placement *placement
}

func (w wantedWriter) Write(data []byte) (int, error) {
	if err := w.placement.checkWanted(); err != nil {
		return 0, err
	}
	return w.Writer.Write(data)
}

// StoredUsage returns about how much of a disk the files take that the store has of a key. After an error, that is nothing.
func (h *Host) StoredUsage(slot api.Slot, key []byte) (bytes, files int64) {
	stored, err := h.Stored(slot, key)
	if err != nil {
		return 0, 0
	}
	defer stored.Close()
	for _, e := range stored.index.entries {
		bytes += e.size + pageSize
	}
	return bytes, int64(len(stored.index.entries))
}
