package replication

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// unreadable is a service on disk that has slots up to a record, and cannot read one of them.
type unreadable struct {
	*mapService
	applied map[api.Slot]seq
	damaged api.Slot
}

func (u unreadable) ApplyAt(api.Slot, seq, []byte) (any, error) { return nil, ErrBroken }
func (u unreadable) RestoreAt(api.Slot, seq, io.Reader) error   { return ErrBroken }
func (u unreadable) Applied(slot api.Slot) (seq, error)         { return u.applied[slot], nil }
func (u unreadable) Sync() error                                { return nil }

func (u unreadable) Snapshot(slot api.Slot, _ io.Writer) error {
	if slot == u.damaged {
		return sticky.ErrDamaged
	}
	return nil
}

// writeLogs gives slots 1 to 3 the records 1 to 3, and a saved state after record 2. The log of slot 3 begins after that.
func writeLogs(t *testing.T, dir string, savesStates bool) {
	t.Helper()
	log, err := slotlog.OpenDisk(dir, slotlog.DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for slot := api.Slot(1); slot <= 3; slot++ {
		meta := slotlog.Meta{AdoptedEpoch: 1, HasState: true, Commit: 3, History: []ownership.EpochStart{{Epoch: 1, Start: 1}}}
		meta.Config = slotConfig{Epoch: 1, ISR: []api.Replica{{Node: "n1", Store: "s1"}}}
		if slot == 3 {
			meta.Base = 2
		}
		log.Reset(slot, meta, nil)
		for n := meta.Base + 1; n <= 3; n++ {
			log.Append(slot, []slotlog.Entry{{Seq: n, Epoch: 1}}, &meta, nil)
		}
		if savesStates {
			err = errors.Join(err, log.SaveState(slot, 2, 0, func(w io.Writer) error { return newMapService().Snapshot(slot, w) }))
		}
	}
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
}

// damagedAtStart opens an engine, and returns the slots that it finds damaged, and whether that is news.
func damagedAtStart(t *testing.T, dir string, config Config) (slots []api.Slot, isNews bool, err error) {
	t.Helper()
	log, err := slotlog.OpenDisk(dir, slotlog.DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	config.Bits, config.Log = testBits, log
	e, err := Open(config)
	if err != nil {
		return nil, false, err
	}
	_, cause := e.Damage()
	return e.DamagedSlots(), cause != nil, e.Close()
}

func expectDamaged(t *testing.T, dir string, config Config, want ...api.Slot) {
	t.Helper()
	config.ComparesLogs = true
	for _, isFirst := range []bool{true, false} {
		if got, isNews, err := damagedAtStart(t, dir, config); err != nil || !slices.Equal(got, want) || isNews != isFirst {
			t.Errorf("slots %v are damaged, want %v; news: %t, first start: %t, %v", got, want, isNews, isFirst, err)
		}
	}
}

// A slot whose saved state is damaged is whole if the log has all of its records.
func TestDamagedSavedState(t *testing.T) {
	dir := t.TempDir()
	writeLogs(t, dir, true)
	for _, slot := range []string{"2", "3"} {
		if err := os.Truncate(filepath.Join(dir, "state", slot), 10); err != nil {
			t.Fatal(err)
		}
	}
	expectDamaged(t, dir, Config{Service: newMapService()}, 3)
	if _, err := os.Stat(filepath.Join(dir, "log", scrub.KeptDir, "state-3")); err != nil {
		t.Error(err)
	}
}

// A start without the service's disk leaves the records of an only replica alone.
func TestStateThatIsNotMounted(t *testing.T) {
	dir := t.TempDir()
	writeLogs(t, dir, false)
	config := Config{Service: unreadable{newMapService(), nil, 0}, ComparesLogs: true}
	if _, _, err := damagedAtStart(t, dir, config); !errors.Is(err, scrub.ErrBeyondRepair) {
		t.Errorf("without the state: %v", err)
	}
	config.Service = unreadable{newMapService(), map[api.Slot]seq{3: 2}, 0}
	if slots, _, err := damagedAtStart(t, dir, config); err != nil || len(slots) > 0 {
		t.Errorf("with the state, slots %v are damaged: %v", slots, err)
	}
}

func TestStateThatDoesNotFitItsLog(t *testing.T) {
	f := func(applied map[api.Slot]seq, unread api.Slot, want ...api.Slot) {
		t.Helper()
		dir := t.TempDir()
		writeLogs(t, dir, false)
		config := Config{Service: unreadable{newMapService(), applied, unread}, ReadsStates: true}
		if _, _, err := damagedAtStart(t, dir, config); want[0] <= 3 && !errors.Is(err, scrub.ErrBeyondRepair) {
			t.Errorf("without other replicas: %v", err)
		}
		expectDamaged(t, dir, config, want...)
	}
	f(map[api.Slot]seq{1: 4, 2: 3, 3: 3}, 0, 1)       // the log has lost its end
	f(map[api.Slot]seq{1: 0, 2: 3, 3: 1}, 0, 3)       // the state is older than the log's start
	f(map[api.Slot]seq{1: 3, 2: 3, 3: 3}, 2, 2)       // the service cannot read it
	f(map[api.Slot]seq{1: 3, 2: 3, 3: 3, 4: 1}, 0, 4) // the log has lost the slot
}

// unmarkable is a log that is too damaged to mark a slot as damaged.
type unmarkable struct{ slotlog.Store }

func (unmarkable) Reset(_ api.Slot, _ slotlog.Meta, done func(error)) { done(sticky.ErrDamaged) }

// positionedAlarms have the position of slot 3.
type positionedAlarms struct {
	noAlarms
	at *AlarmsPosition
}

func (a positionedAlarms) Position(slot api.Slot) (AlarmsPosition, error) {
	if slot != 3 {
		return AlarmsPosition{}, nil
	}
	return *a.at, nil
}

func (a positionedAlarms) Advance(_ api.Slot, at AlarmsPosition) error {
	*a.at = at
	return nil
}

// A repair has dropped the state of a slot, and the next start ends at damage in the log. The start after that must not take the slot for
// one whose records have all been alarms.
func TestDamageWhileSlotIsMarked(t *testing.T) {
	dir := t.TempDir()
	writeLogs(t, dir, false)
	config := Config{Bits: testBits, Service: unreadable{newMapService(), map[api.Slot]seq{1: 3}, 0}, ComparesLogs: true}
	config.Alarms = positionedAlarms{at: &AlarmsPosition{Applied: 3, Service: 2, Trimmed: 2, TrimmedService: 2}}
	log, err := slotlog.OpenDisk(dir, slotlog.DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	config.Log = unmarkable{log}
	if _, err := Open(config); !errors.Is(err, sticky.ErrDamaged) || log.Close() != nil {
		t.Fatalf("the start with the damaged log: %v", err)
	}
	expectDamaged(t, dir, config, 3)
}
