// Package keyusage counts what each life of a key uses on each day, stores that in the key's annex, and reports it. A Meter counts while
// the key has an activation. The size of a sleeping key is that of its last row, so it needs no writes. Requests also survive a kill
// with the key's writes (floor.go).
package keyusage

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/hosting/annex"
	"github.com/stead-io/stead/nodesvc/internal/state/keylife"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

const (
	// interval is the time between two batches of a key that is awake. It is half of the time for which a kill may lose usage.
	interval = 30 * time.Second
	// sizeMax is when an annex is folded at the latest, in bytes. All its days take less than half of that.
	sizeMax = 64 << 10
)

// Node is the part of a node.Node that a Book needs.
type Node interface {
	annex.Node
	Level() int
	ReadSlot(ctx context.Context, slot api.Slot, read func() error) error
}

// Book has the usage of the keys of a node.
type Book struct {
	*annex.Writer[*tally]
	node Node
}

// NewBook returns a Book. The caller calls Run.
func NewBook(node Node, store *keystate.Store) *Book {
	return &Book{node: node, Writer: annex.NewWriter(annex.Config{
		Node: node, Store: store, Kind: annexkey.Usage, SizeMax: sizeMax,
		Fold: func(data []byte) []byte { return ledgerOf(data).trim().encode() },
		Keep: func(slot api.Slot, key, before, restored []byte) []byte {
			kept := ledgerOf(before)
			kept.raiseTo(ledgerOf(restored))
			if state, err := stateOf(store, slot, key); err == nil {
				kept.resize(lifeOf(store, slot, state), state.Bytes, dayOf(time.Now()))
			}
			return kept.encode()
		},
	}, func() *tally { return new(tally) })}
}

// stateOf returns the zero state for a key that has none.
func stateOf(store *keystate.Store, slot api.Slot, key []byte) (nodesvc.KeyState, error) {
	state, err := store.Key(slot, key)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return state, err
}

// lifeOf returns "" for a key without state.
func lifeOf(store *keystate.Store, slot api.Slot, state nodesvc.KeyState) api.Life {
	if state.Bytes == 0 {
		return ""
	}
	life, _ := keylife.Of(store, slot, state.Key) // a key with malformed settings counts as one without an id
	return life
}

// tally has the rows of a key that are not stored yet. It implements annex.Buffer.
type tally struct {
	rows  []row
	life  api.Life // of the last label in rows; empty: there is none
	meter *Meter   // nil: the key has no activation
	due   time.Time
}

func (t *tally) IsDue(now time.Time) bool {
	t.Observe(now)
	if now.Before(t.due) {
		return false
	}
	if t.meter != nil {
		t.meter.read(now)
	}
	t.due = nextBatch(now)
	return len(t.rows) > 0
}

// Observe reads the meter when a day has ended, so that each day gets its own usage.
func (t *tally) Observe(now time.Time) {
	if t.meter != nil && dayOf(now) != dayOf(t.meter.readAt) {
		t.meter.read(now)
	}
}

// nextBatch returns the multiple of interval that is nearest to one interval from now. So the batches of all keys are due together, and
// share a sync. The result keeps the monotonic clock of now.
func nextBatch(now time.Time) time.Time {
	offset := now.Sub(now.Round(interval))
	return now.Add(interval - offset)
}

func (t *tally) Data() []byte {
	if t.meter != nil {
		t.meter.read(time.Now())
	}
	return encode(t.rows)
}

func (t *tally) Clear()    { t.rows, t.life = nil, "" }
func (t *tally) Size() int { return 64 * len(t.rows) }

// turnTo says whose the next rows are.
func (t *tally) turnTo(life api.Life) {
	if life != t.life {
		t.rows, t.life = append(t.rows, label(life)), life
	}
}

func (t *tally) add(next row) {
	last := len(t.rows) - 1
	if last >= 0 && t.rows[last].day == next.day && !t.rows[last].isFound && !next.isFound && t.rows[last].life() == "" {
		t.rows[last] = rows(t.rows[last:]).add(next)[0]
	} else {
		t.rows = append(t.rows, next)
	}
}

// Meter counts for one activation of a key.
type Meter struct {
	traffic [bytesOut + 1]atomic.Int64 // since the last reading
	book    *Book
	entry   *annex.Entry[*tally]
	slot    api.Slot
	key     []byte
	owner   [ownerSize]byte // see floor.go

	mu   sync.Mutex        // comes after the entry's lock
	open map[*Request]bool // that may have written, and are not counted yet

	// The entry's lock guards these.
	days    rows             // the last ones of the key's name, with all readings
	last    nodesvc.KeyState // at the last reading
	life    api.Life         // that the activation has begun with, or has created; empty: the key has had no state
	hasRows bool
	readAt  time.Time
	cpuTime func() time.Duration // nil: no program runs
	cpuRead time.Duration        // of that time
}

// Meter returns the Meter of a key. held keeps its slot on this node until Close.
func (b *Book) Meter(held context.Context, slot api.Slot, key []byte) *Meter {
	m := &Meter{book: b, entry: b.Open(held, slot, key), slot: slot, key: key, readAt: time.Now()}
	m.owner, m.open = ownerOf(key), make(map[*Request]bool)
	m.last, _ = stateOf(b.Store, slot, key) // after an error, the store has failed
	m.life = lifeOf(b.Store, slot, m.last)
	m.entry.Lock()
	defer m.entry.Unlock()
	m.entry.Buffer.meter, m.entry.Buffer.due = m, nextBatch(m.readAt)
	return m
}

// Count adds requests, and bytes of their bodies.
func (m *Meter) Count(count, in, out int64) {
	for counter, more := range [...]int64{requests: count, bytesIn: in, bytesOut: out} {
		if more > 0 {
			m.traffic[counter].Add(more)
		}
	}
}

// Watch says that the key's program runs from now on, and how to ask for all the CPU time that it has used. Nil says that it has ended.
func (m *Meter) Watch(cpuTime func() time.Duration) {
	m.entry.Lock()
	defer m.entry.Unlock()
	m.read(time.Now())
	m.cpuTime, m.cpuRead = cpuTime, 0
}

// read adds what is new to the tally, for the day of the last reading. The entry is locked.
func (m *Meter) read(now time.Time) {
	next := row{day: dayOf(m.readAt)}
	for counter := range m.traffic {
		next.used[counter] = m.traffic[counter].Swap(0)
	}
	passed := now.Sub(m.readAt).Truncate(time.Millisecond)
	if m.readAt = now; m.cpuTime != nil && passed > 0 {
		next.used[awakeMillis] = passed.Milliseconds()
	}
	if m.cpuTime != nil {
		total := max(m.cpuRead, m.cpuTime().Truncate(time.Millisecond))
		next.used[cpuMillis], m.cpuRead = (total - m.cpuRead).Milliseconds(), total
	}
	state, err := stateOf(m.book.Store, m.slot, m.key)
	if err != nil {
		state = m.last
	}
	if next.used == [counters]int64{} && state.Bytes == m.last.Bytes && state.Written.Equal(m.last.Written) {
		return
	}
	m.record(next, state)
	m.days = m.days.add(next).lastDays()
	m.last, m.hasRows = state, true
}

// record adds a reading to the tally. Its counters are those of the activation's life, also if a restore has replaced that meanwhile.
func (m *Meter) record(next row, state nodesvc.KeyState) {
	present := lifeOf(m.book.Store, m.slot, state)
	if m.life == "" && present != "" {
		m.entry.Buffer.turnTo(api.LifeUnnamed) // so that the new life gets no rows of an earlier version
		m.life = present
	}
	m.entry.Buffer.turnTo(cmp.Or(m.life, api.LifeUnnamed))
	t := m.entry.Buffer
	if !m.hasRows && m.last.Bytes > 0 {
		t.add(found(m.last))
	}
	if present == m.life {
		next.stored = state.Bytes
	}
	t.add(next)
	if present != m.life && present != "" {
		m.entry.Buffer.turnTo(present)
		t.add(row{day: next.day, stored: state.Bytes})
	}
}

// Mute has the Meter store nothing more.
func (m *Meter) Mute() {
	m.entry.Lock()
	defer m.entry.Unlock()
	m.entry.Buffer.meter = nil
}

// Delete deletes all usage of the key.
func (m *Meter) Delete(ctx context.Context) error { return m.entry.Delete(ctx) }

// Close stores what is new.
func (m *Meter) Close() {
	m.entry.Lock()
	if t := m.entry.Buffer; t.meter == m {
		m.read(time.Now())
		if t.meter = nil; !m.book.IsOn() {
			t.Clear()
		}
	}
	m.entry.Unlock()
	m.entry.Close()
}
