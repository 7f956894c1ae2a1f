package keydir

import (
	"math/rand/v2"
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// lateSizeMin is by how many bytes a file has grown at least whose pages a cut stages only after its last pass. Each further pass would
// find more of them, and stage all again.
const lateSizeMin = 256 << 10

// stagePlain has the commit change the pages of a plain file, now or after the last pass.
func (c *cut) stagePlain(changes *plainChanges, earlier *version, base dirstore.Entry) error {
	v := changes.version
	switch {
	case earlier != nil && v.repeats(earlier) && (earlier.stageLate == nil || !c.stagesAtOnce):
		v.Tag = earlier.Tag
		if earlier.stageLate == nil {
			return nil
		}
	case c.stagesAtOnce || c.how.Program == nil || c.baseline.writers[v.Path] == nil || v.isOverwritten || v.Size-base.Size < lateSizeMin:
		return c.findings.setContent(v, base, changes)
	default:
		v.Tag = rand.Uint64()
	}
	seen, err := changes.File.Stat()
	v.stageLate = func() (isSame bool) {
		file, _, err := c.tree.open(v.Path, seen)
		c.events.addMark(v.Path, markOpened) // open has cleared that
		if err != nil {
			return false
		}
		defer file.Close()
		compared := slices.Clone(v.hashes)
		changes.File = file
		if len(changes.Holes) > 0 {
			filestat.StopReadahead(file)
		}
		if _, err := c.findings.commit.Set(v.ID, changes); err != nil {
			return false
		}
		v.stageLate = nil
		return slices.Equal(v.hashes, compared)
	}
	return err
}

// stageGrown stages the pages that have waited for the last pass. It reports whether they are still those that the pass has seen. If not,
// further passes stage at once, and meet the errors.
func (c *cut) stageGrown() (isSame bool) {
	isSame = true
	for name, v := range c.findings.next {
		if v.stageLate != nil && !v.stageLate() {
			c.events.addMark(name, markPolled)
			v.restsAt = filestat.Stamp{}
			c.stagesAtOnce = true
			isSame = false
		}
	}
	return isSame
}
