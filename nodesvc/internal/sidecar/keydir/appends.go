package keydir

import (
	"os"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/disk"
)

// A cut reads only the end of a file that has only grown. It knows that if all of this is true since a cut has read the whole file:
//
//   - Each descriptor with which the program can write the file has O_APPEND. Each cut asks that.
//   - No event says that a process has opened or closed the file, so no other descriptor has come and gone.
//   - The program has not mapped it: see isUnmapped.
//   - It was not truncated, as a disk.Tripwire shows.
//   - It has no hole, which an appending descriptor can punch.
//
// Only the audit notices a program that appends, and also overwrites the file in a way that leaves no trace: while it has cleared O_APPEND,
// through a hard link that it removes at once, or with a hole that is smaller than a block.

// marksEndingAppends say that a file may have got or lost a descriptor, or another time of access.
const marksEndingAppends = markRead | markClosed | markAttributes | markNamed | markLost

// appendProof shows that a file keeps the bytes before its tripwire, as a version has them.
type appendProof struct {
	tripwire *disk.Tripwire
	mayMap   bool      // a descriptor allows that. It can be closed without an event while its mapping stays
	accessed int64     // the file's time of access; 0: an access would not change it
	since    time.Time // when the whole file was read
	isStored bool      // the store has got its version
}

// appendProofs are those of stored versions, by path.
type appendProofs map[string]*appendProof

// set replaces the proof of a path. The new one may be nil.
func (proofs appendProofs) set(name string, proof *appendProof) {
	if old := proofs[name]; old != nil {
		old.tripwire.Close()
		delete(proofs, name)
	}
	if proof != nil {
		proof.isStored = true
		proofs[name] = proof
	}
}

// endAppends drops what is known about the descriptors of a path, if a mark calls that into question.
func (c *cut) endAppends(name string, m mark) {
	if m&marksEndingAppends == 0 {
		return
	}
	c.appends.set(name, nil)
	if v := c.next[name]; v != nil {
		v.proof = nil
	}
	if w := c.writers[name]; w != nil {
		w.mayOverwrite = false
	}
}

// proveAppends gives a version its proof if the program can only append to the file, before that is read. It returns how many bytes at the
// beginning are known to be those of base.
func (s *survey) proveAppends(file *os.File, v *version, base dirstore.Entry, m mark) (unchanged int64) {
	s.endAppends(v.Path, m)
	w := s.writers[v.Path]
	isWorthAsking := w == nil && s.IsFirst || w != nil && !w.mayOverwrite
	if s.Program == nil || !isWorthAsking || v.Size < restSizeMin || v.Links != 0 {
		return 0
	}
	info, err := file.Stat()
	if err != nil {
		return 0
	}
	onlyAppends, mayMap := s.Program.OnlyAppends(info)
	if w != nil {
		w.mayOverwrite = !onlyAppends
	}
	if !onlyAppends || disk.HasHole(file, v.Size) {
		return 0
	}
	proof := &appendProof{tripwire: disk.SetTripwire(file, v.Size), mayMap: mayMap, since: time.Now()}
	if proof.tripwire == nil {
		return 0
	}
	s.proofs = append(s.proofs, proof)
	if v.accessed < v.stamp.Written && disk.StampsReads(file) { // with relatime, only then does the next access change that time
		proof.accessed = v.accessed
	}
	old := s.appends[v.Path]
	if old != nil && s.hasOnlyGrown(v, base) && old.tripwire.IsIntact() && s.isUnmapped(v, old) { // the new tripwire is set by now
		proof.since = old.since
		v.proof = proof
		return old.tripwire.At
	}
	if !s.Program.MayMap(v.stamp.Inode, v.Path) {
		v.proof = proof
	}
	return 0
}

// isUnmapped reports whether the program has not mapped a file since a proof. A new mapping changes the time of access. Without that sign,
// the program is asked, which is enough unless its descriptors allow a mapping that comes and goes: that of another one has a close.
func (c *cut) isUnmapped(v *version, since *appendProof) bool {
	if since.accessed != 0 && since.accessed == v.accessed {
		return true
	}
	return !since.mayMap && !c.Program.MayMap(v.stamp.Inode, v.Path)
}

// hasOnlyGrown reports whether appends can explain all that is known about a file. One that was written must be larger.
func (c *cut) hasOnlyGrown(v *version, base dirstore.Entry) bool {
	isUnwritten := v.stamp == c.stamps.Files[v.Path].Stamp && c.taken[v.Path]&markWritten == 0
	return c.continues(v, base) && (v.Size > base.Size || isUnwritten)
}

// closeProofs closes those that no stored version of an open file has. It is called at the end of a cut.
func (c *cut) closeProofs() {
	for name := range c.appends {
		if c.writers[name] == nil {
			c.appends.set(name, nil)
		}
	}
	for _, proof := range c.proofs {
		if !proof.isStored {
			proof.tripwire.Close()
		}
	}
}
