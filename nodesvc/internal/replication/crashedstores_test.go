package replication

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// machine is a computer with the service's state and the alarms of one slot. Its process can be killed before or after any write to one of
// them. Then each of them loses some of what was not synced.
type machine struct {
	disk *vfs.MemFS // has the log

	mu              sync.Mutex
	random          *rand.Rand
	killIn          int // the process is killed at this write from now on; 0: at none
	killed          bool
	entries         []slotlog.Entry // all that were appended to the log, from record 1 on
	service, alarms written
}

func newMachine(seed uint64) *machine {
	return &machine{
		disk: vfs.NewCrashableMem(), random: rand.New(rand.NewPCG(seed, 1)),
		service: written{versions: make([]stored, 1)}, alarms: written{versions: make([]stored, 1)},
	}
}

// stored is what a store has of the slot: the records that it has applied, joined, and its position.
type stored struct {
	records  string
	position AlarmsPosition // the service has only Applied
}

// written is what was written to a store since the last crash.
type written struct {
	versions []stored
	synced   int // the last version that a crash does not undo
}

func (w *written) now() stored { return w.versions[len(w.versions)-1] }

func (m *machine) now(of *written) stored {
	m.mu.Lock()
	defer m.mu.Unlock()
	return of.now()
}

// errKilled is what a dead process gets.
var errKilled = fmt.Errorf("the process was killed: %w", ErrBroken)

// write calls do, unless the process was killed, or is killed now, before or after do.
func (m *machine) write(do func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.killed {
		return errKilled
	}
	if m.killIn != 1 || m.random.IntN(2) == 0 {
		do()
	}
	if m.killIn--; m.killIn == 0 {
		m.killed = true
		m.crash()
		return errKilled
	}
	m.killIn = max(m.killIn, 0)
	return nil
}

func (m *machine) set(to *written, next stored, synced bool) error {
	return m.write(func() {
		to.versions = append(to.versions, next)
		if synced {
			to.synced = len(to.versions) - 1
		}
	})
}

func (m *machine) sync(of *written) error {
	return m.write(func() { of.synced = len(of.versions) - 1 })
}

// killAt has the process killed at a write from now on.
func (m *machine) killAt(write int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.killIn = write
}

func (m *machine) kill() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.killed {
		m.killed = true
		m.crash()
	}
}

// crash sets the disk back. m.mu is held.
func (m *machine) crash() {
	m.disk = m.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(m.random.Uint64(), 1))})
	for _, w := range []*written{&m.service, &m.alarms} {
		kept := w.versions[w.synced+m.random.IntN(len(w.versions)-w.synced)]
		*w = written{versions: []stored{kept}}
	}
}

// start begins the life of the next process, which is killed at a write; 0: at none.
func (m *machine) start(service Service, killIn int) {
	m.kill()
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := service.(Durable); !ok {
		m.service = written{versions: make([]stored, 1)}
	}
	m.killed, m.killIn = false, killIn
}

// expected returns what service and alarms must have applied after record upTo.
func (m *machine) expected(upTo seq) (service, alarms string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var restored *strings.Builder
	for _, entry := range m.entries[:upTo] {
		switch {
		case entry.Kind == recordService:
			service += textOf(entry.Record)
		case entry.Kind == recordAlarms:
			alarms += textOf(entry.Record)
		case entry.Record[0] == pieceFirst:
			restored = &strings.Builder{}
			_, _ = restored.Write(entry.Record[1:])
		case entry.Record[0] == pieceAbort:
			restored = nil
		case restored != nil:
			_, _ = restored.Write(entry.Record[1:])
			if entry.Record[0] == pieceLast {
				if service, alarms, err = readCombined(strings.NewReader(restored.String())); err != nil {
					return "", "", err
				}
				if strings.HasPrefix(service, refused) {
					service = ""
				}
				restored = nil
			}
		}
	}
	return service, alarms, nil
}

// textOf returns what stores keep of a record: what precedes the first line break. The rest makes the log so large that it is trimmed.
func textOf(record []byte) string {
	text, _, _ := bytes.Cut(record, []byte("\n"))
	return string(text)
}

// readCombined reads a slot's state.
func readCombined(r io.Reader) (service, alarms string, err error) {
	first, rest, err := splitState(r)
	if err != nil {
		return "", "", err
	}
	if first != nil {
		read, err := io.ReadAll(first)
		if err != nil {
			return "", "", err
		}
		alarms = string(read)
	}
	read, err := io.ReadAll(rest)
	return string(read), alarms, err
}

// crashableLog is the log of a machine.
type crashableLog struct {
	slotlog.Store
	on *machine
}

func (l crashableLog) Append(slot api.Slot, entries []slotlog.Entry, meta *slotlog.Meta, done func(error)) {
	l.on.mu.Lock()
	if !l.on.killed {
		l.on.entries = l.on.entries[:entries[0].Seq-1]
		for _, entry := range entries {
			entry.Record = bytes.Clone(entry.Record) // the other belongs to the log
			l.on.entries = append(l.on.entries, entry)
		}
	}
	l.on.mu.Unlock()
	l.Store.Append(slot, entries, meta, done)
}

func (l crashableLog) SaveState(slot api.Slot, at ownership.Seq, digest uint64, write func(io.Writer) error) error {
	return l.write(func() error { return l.Store.SaveState(slot, at, digest, write) })
}

func (l crashableLog) DropState(slot api.Slot) error {
	return l.write(func() error { return l.Store.DropState(slot) })
}

// write is machine.write for something that must not run with the lock.
func (l crashableLog) write(do func() error) error {
	if err := l.on.write(func() {}); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	return l.on.write(func() {})
}

// recordsService is a service that remembers which records it has applied.
type recordsService struct{ on *machine }

func (s recordsService) apply(at seq, record []byte) (any, error) {
	now := s.on.now(&s.on.service)
	return nil, s.on.set(&s.on.service, stored{now.records + textOf(record), AlarmsPosition{Applied: at}}, false)
}

func (s recordsService) Apply(_ api.Slot, record []byte) (any, error) { return s.apply(0, record) }

func (s recordsService) Snapshot(_ api.Slot, w io.Writer) error {
	_, err := io.WriteString(w, s.on.now(&s.on.service).records)
	return err
}

func (s recordsService) Restore(slot api.Slot, r io.Reader) error { return s.restore(0, r) }

func (s recordsService) restore(at seq, r io.Reader) error {
	return s.on.restore(&s.on.service, AlarmsPosition{Applied: at}, r)
}

// refused begins a state that the service does not accept.
const refused = "refused "

var errRefusedState = errors.New("the service refuses the state")

// restore leaves nothing if the process is killed before the end.
func (m *machine) restore(to *written, at AlarmsPosition, r io.Reader) error {
	if err := m.set(to, stored{}, true); err != nil {
		return err
	}
	records, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if strings.HasPrefix(string(records), refused) {
		return errRefusedState
	}
	return m.set(to, stored{string(records), at}, true)
}

func (s recordsService) Drop(api.Slot) error { return s.on.set(&s.on.service, stored{}, true) }

// durableRecords is a recordsService on disk.
type durableRecords struct{ recordsService }

func (s durableRecords) ApplyAt(_ api.Slot, at ownership.Seq, record []byte) (any, error) {
	return s.apply(at, record)
}

func (s durableRecords) RestoreAt(_ api.Slot, at ownership.Seq, r io.Reader) error {
	return s.restore(at, r)
}

func (s durableRecords) Applied(api.Slot) (ownership.Seq, error) {
	return s.on.now(&s.on.service).position.Applied, nil
}

func (s durableRecords) Sync() error { return s.on.sync(&s.on.service) }

// viewedRecords is a durableRecords with views.
type viewedRecords struct{ durableRecords }

func (s viewedRecords) View(api.Slot) (View, error) {
	return textView(s.on.now(&s.on.service).records), nil
}

type textView string

func (v textView) WriteTo(w io.Writer) (int64, error) {
	n, err := io.WriteString(w, string(v))
	return int64(n), err
}

func (textView) Close() error { return nil }

// recordsAlarms implements Alarms.
type recordsAlarms struct{ on *machine }

func (a recordsAlarms) now() stored { return a.on.now(&a.on.alarms) }

func (a recordsAlarms) Position(api.Slot) (AlarmsPosition, error) { return a.now().position, nil }

func (a recordsAlarms) Apply(_ api.Slot, at AlarmsPosition, record []byte) (any, error) {
	now := a.now()
	isFirst := now.position == AlarmsPosition{}
	return nil, a.on.set(&a.on.alarms, stored{now.records + textOf(record), at}, isFirst)
}

func (a recordsAlarms) Advance(_ api.Slot, at AlarmsPosition) error {
	now := a.now()
	if (now.position == AlarmsPosition{}) {
		return nil
	}
	return a.on.set(&a.on.alarms, stored{now.records, at}, false)
}

func (a recordsAlarms) View(api.Slot) (View, error) {
	if now := a.now(); now.records != "" {
		return textView(now.records), nil
	}
	return nil, nil
}

func (a recordsAlarms) Restore(_ api.Slot, at seq, r io.Reader) error {
	return a.on.restore(&a.on.alarms, AlarmsPosition{Applied: at, Service: at}, r)
}

func (a recordsAlarms) Drop(api.Slot) error { return a.on.set(&a.on.alarms, stored{}, true) }

func (a recordsAlarms) Check(_ api.Slot, r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

// IsSlotPaused: a record pauses all alarms.
func (a recordsAlarms) IsSlotPaused(api.Slot) bool {
	return strings.Contains(a.now().records, "paused ")
}

func (recordsAlarms) PausedState(io.Reader) ([]byte, error) { return []byte("paused "), nil }

func (a recordsAlarms) Size(api.Slot) uint64 { return uint64(len(a.now().records)) }

func (a recordsAlarms) Sync() error { return a.on.sync(&a.on.alarms) }

func (recordsAlarms) ServingChanged(api.Slot) {}
