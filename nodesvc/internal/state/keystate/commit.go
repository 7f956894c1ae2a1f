package keystate

import (
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// inlineMax is how many bytes of changes the record of a commit has, give or take one change. Further ones are staged before it.
const inlineMax = 2 << 20

// Commit collects changes of a key's files, which take effect together with the record that Finish returns. No other records for these
// files may be applied meanwhile.
type Commit struct {
	store *Store
	slot  api.Slot
	key   []byte
	stage func(record []byte) error
	lasts map[FileID][]byte // the last record of each file that changes
	size  int               // of these
	parts map[FileID]bool   // the files of which stage has got records
	value []byte            // a part; nil: the key's value stays
}

// NewCommit returns an empty Commit. stage gets the records that have to be applied before the last one, in their order. They change
// nothing that is read.
func (s *Store) NewCommit(slot api.Slot, key []byte, stage func(record []byte) error) *Commit {
	return &Commit{store: s, slot: slot, key: key, stage: stage, lasts: make(map[FileID][]byte), parts: make(map[FileID]bool)}
}

// Set says how a file is to change, instead of an earlier call. It reports whether the file then differs from the stored one. With nil,
// the file is deleted.
func (c *Commit) Set(id FileID, changes Changes) (differs bool, err error) {
	c.Unset(id)
	name := fileName(c.slot, c.key, id)
	w := recordWriter{store: c.store.Slot(c.slot), changes: changes, stages: c.size > inlineMax, record: record{key: c.key, file: []byte(name.File)}}
	w.isStaged = c.parts[id]
	var stageErr error
	w.yield = func(raw []byte, _ error) bool {
		if recordKind(raw[1]) == changePart {
			c.parts[id], stageErr = true, c.stage(raw)
		} else {
			c.lasts[id], c.size = raw, c.size+len(raw)
		}
		return stageErr == nil
	}
	if err = w.write(name); stageErr != nil {
		err = stageErr
	}
	return c.lasts[id] != nil, err
}

// Unset says that a file stays as it is stored.
func (c *Commit) Unset(id FileID) {
	c.size -= len(c.lasts[id])
	delete(c.lasts, id)
}

// SetValue has the commit also set the key's value.
func (c *Commit) SetValue(value []byte) { c.value = appendPart(nil, value) }

// Finish returns the record of the commit. The index must change, and must have had the given version; otherwise the error is ErrStale.
func (c *Commit) Finish(version uint64) ([]byte, error) {
	if index, err := readRecord(c.lasts[Index]); err != nil || index.base != version {
		return nil, ErrStale
	}
	raw := appendRecordHead(make([]byte, 0, c.size+4+len(c.key)), filesCommitted, c.key)
	head := len(raw)
	if c.value != nil {
		raw = append(append(binary.BigEndian.AppendUint32(raw, uint32(1+len(c.value))), byte(valueSet)), c.value...)
	}
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(c.lasts))) {
		last := c.lasts[id]
		raw = binary.BigEndian.AppendUint32(raw, uint32(1+len(last)-head))
		raw = append(append(raw, last[1]), last[head:]...)
	}
	return raw, nil
}

// applyCommit applies the last records of some files. The slot stays at the record before until the index, which comes last, has
// changed. After a crash in between, the commit is applied again, and leaves out the files that have their change.
func (s *Store) applyCommit(slot api.Slot, seq ownership.Seq, commit record) error {
	defer s.commits.lockSlot(slot)()
	defer s.commits.lockKey(commit.key)()
	before, err := s.Applied(slot)
	if err != nil {
		return err
	}
	var due []applier
	for i, r := range commit.files {
		a := s.newApplier(slot, before, r)
		d, err := readDescription(s.Slot(slot), a.name)
		switch {
		case err != nil:
			return err
		case !d.isStale(r):
			due = append(due, a)
		case r.base == d.version || i == len(commit.files)-1:
			return s.skip(slot, seq)
		}
	}
	if commit.value != nil {
		if err := s.applyValue(slot, before, record{kind: valueSet, key: commit.key, value: commit.value}); err != nil {
			return err
		}
	}
	due[len(due)-1].seq = seq
	for _, a := range due {
		if err := a.apply(); err != nil {
			return err
		}
	}
	return nil
}

// commitLocks keep readers from seeing a part of a commit.
type commitLocks struct {
	// slots keep a Directory from being opened while a commit is applied. Slots share them.
	slots [64]sync.Mutex
	// keys do so for the size of one key, which should not wait for the commits of others. Keys share them.
	keys [1024]sync.Mutex
}

func (l *commitLocks) lockSlot(slot api.Slot) (unlock func()) {
	mu := &l.slots[int(slot)%len(l.slots)]
	mu.Lock()
	return mu.Unlock
}

func (l *commitLocks) lockKey(key []byte) (unlock func()) {
	mu := &l.keys[crc32.ChecksumIEEE(key)%uint32(len(l.keys))]
	mu.Lock()
	return mu.Unlock
}
