package keydir

import (
	"math/rand/v2"
	"slices"
)

// lateSizeMin is by how many bytes a file has grown at least whose pages a cut stages only after its last pass. Each further pass would
// find more of them, and stage all again.
const lateSizeMin = 256 << 10

// stagePlain has the commit change the pages of a plain file, now or after the last pass.
func (s *survey) stagePlain(changes *plainChanges, earlier *version, base entry) error {
	v := changes.version
	switch {
	case earlier != nil && v.repeats(earlier) && (earlier.stageLate == nil || !s.stagesAtOnce):
		if v.tag = earlier.tag; earlier.stageLate == nil {
			return nil
		}
	case s.stagesAtOnce || s.Program == nil || s.writers[v.path] == nil || v.isOverwritten || v.size-base.size < lateSizeMin:
		return s.setContent(v, base, changes)
	default:
		v.tag = rand.Uint64()
	}
	seen, err := changes.file.Stat()
	v.stageLate = func() (isSame bool) {
		file, _, err := s.open(v.path, seen)
		if s.addMark(v.path, markOpened); err != nil { // open has cleared that
			return false
		}
		defer file.Close()
		compared := slices.Clone(v.hashes)
		changes.file = file
		if len(changes.holes) > 0 {
			stopReadahead(file)
		}
		if _, err := s.commit.Set(v.id, changes); err != nil {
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
	for name, v := range c.next {
		if v.stageLate != nil && !v.stageLate() {
			c.addMark(name, markPolled)
			v.restsAt, c.stagesAtOnce, isSame = stamp{}, true, false
		}
	}
	return isSame
}
