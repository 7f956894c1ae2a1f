package keydir

import (
	"cmp"
	"fmt"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// A tenant decides what its directory has, and so how much work it is. Sizes and counts are checked before any file is read, and an
// operator can interrupt the rest.

// uncheckedMax is by how many bytes cuts let a directory grow before one asks Cut.MayGrow again, which reads the store.
const uncheckedMax = 1 << 20

// Growth is by how much a cut changes a directory.
type Growth struct {
	Bytes int64
	Files int64 // with directories and links
}

// weight is in bytes. Empty files take room too.
func (g Growth) weight() int64 { return g.Bytes + g.Files*dirstore.PageSize }

// budget ends a cut that takes too long, or adds too much.
type budget struct {
	how      *Cut
	local    *localdirs.Set
	tree     *tree
	baseline *baseline

	began   time.Time
	failed  error // of Cut.Replicate, or of a check
	allowed int64 // the weight that Cut.MayGrow has allowed
	added   int64 // files, as the last survey has counted them

	hasSpare bool // the cut reads a file that Cut.Hurry does not need
}

// checkWanted returns an error if the cut or the store has failed, or the cut is interrupted.
func (b *budget) checkWanted() error {
	b.failed = cmp.Or(b.failed, b.local.CheckStore(), b.local.CheckWanted(b.tree.key, b.began), b.checkHurry())
	return b.failed
}

// checkPath ends a survey that has found more than a directory can have. All keys share the watches of the sidecar's user.
func (c *cut) checkPath(name string, found sighting) error {
	switch {
	case len(c.survey.seen) > 2*max(dirstore.FilesMax, len(c.baseline.index.Entries)): // a renamed file is seen twice
		return errTooMany()
	case found.info != nil && found.info.IsDir() && c.tree.watches[name] == nil && c.baseline.index.Entries[name].Kind != dirstore.KindDirectory &&
		c.host.watchesMax > 0 && len(c.tree.watches) >= c.host.watchesMax:
		return &localdirs.Refusal{Path: name, Reason: fmt.Errorf("its key has %d directories, which take half of the inotify watches", len(c.tree.watches)),
			Remedy: "keep fewer, or raise the sysctl fs.inotify.max_user_watches"}
	}
	return c.budget.checkWanted()
}

func errTooMany() error {
	return &localdirs.Refusal{Path: ".", Reason: fmt.Errorf("it has more than %d files", dirstore.FilesMax), Remedy: "keep fewer, or leave some out with --exclude"}
}

// growthOf returns by how many bytes the cut changes the size of the directory, if it reads what it has seen. As in the store, holes
// count, and each name of a file does.
func (f *findings) growthOf(seen map[string]sighting) (bytes int64) {
	const sizeMax = 1 << 43 // so that no sum overflows
	for name, v := range f.next {
		if _, isSeen := seen[name]; !isSeen {
			bytes += v.Size - f.baseline.index.Entries[name].Size
		}
	}
	for name, found := range seen {
		stored := f.baseline.index.Entries[name]
		base, suffix := dirstore.SplitBeside(name)
		switch {
		case found.info == nil, !found.info.Mode().IsRegular(), suffix != "" && f.events.databaseAt(base) != nil:
			bytes -= stored.Size
		case stored.Kind != dirstore.KindDatabase || found.info.Size() > stored.Size: // otherwise the rest is in its log
			bytes += min(found.info.Size(), sizeMax) - stored.Size
		}
	}
	return bytes
}

// addedFiles returns by how many files the directory has changed, as far as the survey has seen.
func (c *cut) addedFiles() (files int64) {
	for name, found := range c.survey.seen {
		_, isStored := c.baseline.index.Entries[name]
		base, suffix := dirstore.SplitBeside(name)
		isBesideDatabase := suffix != "" && c.events.databaseAt(base) != nil
		switch {
		case found.info == nil && isStored:
			files--
		case found.info != nil && !isStored && !isBesideDatabase:
			files++
		}
	}
	return files
}

func (c *cut) checkGrowth() error {
	c.budget.added = max(c.budget.added, c.addedFiles())
	return c.budget.allow(c.findings.growthOf(c.survey.seen))
}

// checkSize is checkGrowth for a file that turns out to have another size than the survey has seen.
func (c *cut) checkSize(name string, size int64) error {
	if more := size - max(c.survey.seen[name].info.Size(), c.baseline.index.Entries[name].Size); more > uncheckedMax {
		return c.budget.allow(c.findings.growthOf(c.survey.seen) + more)
	}
	return nil
}

func (b *budget) allow(bytes int64) error {
	growth := Growth{Bytes: bytes, Files: b.added}
	weight := growth.weight()
	isWorthAsking := b.how.AsksAlways || b.baseline.grown+weight > uncheckedMax
	if b.how.MayGrow != nil && b.failed == nil && weight > b.allowed && isWorthAsking {
		b.failed = b.how.MayGrow(growth)
		b.allowed = weight
	}
	return b.failed
}

// spend adds the growth of a cut that ends to that of the earlier ones, unless this one has asked.
func (b *budget) spend(bytes int64) {
	b.baseline.grown += max(0, Growth{Bytes: bytes, Files: b.added}.weight())
	if b.allowed > 0 {
		b.baseline.grown = 0
	}
}
