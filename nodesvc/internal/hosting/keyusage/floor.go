package keyusage

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// A kill loses the last batch of a key, but none of its writes. So each write carries the key's floor: how many requests its name has had
// on its last two days of use. That takes no further record, because each write changes the first page of the key's index anyway.
//
// A floor is a total, and only ever raises a count. So nothing is counted twice, whether the batch was stored or not, and a restore of
// the key, which brings an older floor, changes nothing. As a dirstore.Tally, it is
//
//	first 8 bytes of the key's SHA-256 | for each day: day u32 | requests u64
//
// A copy of a key has the floor of its source, and ignores it.
const (
	floorDays    = 2
	floorDaySize = 4 + 8
	ownerSize    = 8
)

func ownerOf(key []byte) [ownerSize]byte {
	sum := sha256.Sum256(key)
	return [ownerSize]byte(sum[:])
}

// lastDays returns the rows that a floor has.
func (r rows) lastDays() rows { return r[max(0, len(r)-floorDays):] }

func encodeFloor(owner [ownerSize]byte, floor rows) (tally dirstore.Tally) {
	raw := append(tally[:0], owner[:]...)
	for _, r := range floor.lastDays() {
		raw = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(raw, uint32(r.day)), uint64(r.used[requests]))
	}
	return tally
}

// floorOf returns the floor that the store has of a key. It leaves out the days that have expired.
func (b *Book) floorOf(slot api.Slot, key []byte) (floor rows) {
	tally, err := dirstore.ReadTally(b.Store, slot, key)
	if err != nil || [ownerSize]byte(tally[:]) != ownerOf(key) { // a key whose index cannot be read still has its batches
		return nil
	}
	for raw := range slices.Chunk(tally[ownerSize:], floorDaySize) {
		r := row{day: day(binary.BigEndian.Uint32(raw))}
		r.used[requests] = int64(binary.BigEndian.Uint64(raw[4:]))
		if r.day >= firstKept(time.Now()) {
			floor = append(floor, r)
		}
	}
	return floor
}

// lacking returns the rows that raise the ledger to a floor, if a life gets them. They leave its sizes as they are.
func (l ledger) lacking(floor rows, life api.Life) (lost rows) {
	total := l.total()
	for _, r := range floor {
		if counted := total.at(r.day); counted.day == r.day {
			r.used[requests] -= counted.used[requests]
		}
		if r.used[requests] > 0 {
			r.stored = l[life].at(r.day).stored
			lost = append(lost, r)
		}
	}
	return lost
}

// at returns the last row up to a day, or the zero row.
func (r rows) at(d day) (last row) {
	for i := 0; i < len(r) && r[i].day <= d; i++ {
		last = r[i]
	}
	return last
}

// Recover counts the requests that only the key's floor knows of, and prepares the calls of Note.
func (m *Meter) Recover() {
	if !m.book.IsOn() {
		return
	}
	data, err := m.book.Read(m.slot, m.key)
	if err != nil { // the store has failed
		return
	}
	stored, life := ledgerOf(data), cmp.Or(m.life, api.LifeUnnamed)
	lost := stored.lacking(m.book.floorOf(m.slot, m.key), life)
	m.entry.Lock()
	defer m.entry.Unlock()
	m.days = stored.total()
	for _, r := range lost {
		m.entry.Buffer.turnTo(life)
		m.entry.Buffer.add(r)
		m.days = m.days.add(r)
	}
	m.days = slices.Clone(m.days.lastDays())
}

// Note is the floor for one write.
type Note struct {
	Tally dirstore.Tally
	open  []*Request // that it counts before their responses
}

// Note returns the floor for a write whose files have been read. It includes the requests that may have made the write.
func (m *Meter) Note() (note Note) {
	m.entry.Lock()
	defer m.entry.Unlock()
	if m.entry.Buffer.meter != m || m.book.node.Level() < api.TallyLevel {
		return Note{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for r := range m.open {
		note.open = append(note.open, r)
	}
	unread := row{day: dayOf(m.readAt)}
	unread.used[requests] = m.traffic[requests].Load() + int64(len(note.open))
	floor := append(make(rows, 0, floorDays+1), m.days...)
	note.Tally = encodeFloor(m.owner, floor.add(unread))
	return note
}

// Confirm says that the write is replicated. Its requests count now, even if their clients never get a response.
func (n Note) Confirm() {
	for _, r := range n.open {
		r.Count(1, 0, 0)
	}
}
