package alarms

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
	"github.com/stead-io/stead/tests/tier"
)

const testSlots = 16

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func openTest(t testing.TB, dir string) *Store {
	t.Helper()
	s, err := Open(StoreConfig{slotstore.Config{Dir: dir, Memory: dir == "", Logger: slog.New(slog.DiscardHandler)}, testSlots})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func closeTest(t testing.TB, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// log applies records to a store, as a slot's log does.
type log struct {
	t    *testing.T
	to   *Store
	slot api.Slot
	last uint64
}

func (l *log) apply(record []byte) (any, error) {
	l.t.Helper()
	l.last++
	result, err := l.to.Apply(l.slot, replication.AlarmsPosition{Applied: l.position()}, record)
	if errors.Is(err, replication.ErrBroken) {
		l.t.Fatal(err)
	}
	return result, err
}

func alarmAt(name string, at time.Time) api.Alarm {
	return api.Alarm{Name: name, At: at, Method: "POST", Path: "/", Attempts: 3}
}

// put returns the record of an alarm that is scheduled before it is due.
func put(key []byte, alarm api.Alarm) []byte { return Put(key, alarm, time.Time{}) }

// sendOrder returns the names of the alarms of a key that are due, in the order in which they are sent. It deletes them.
func (l *log) sendOrder(key string, now time.Time) (names []string) {
	l.t.Helper()
	for {
		e, found, err := l.to.first(l.slot, []byte(key), momentOf(now))
		if err != nil {
			l.t.Fatal(err)
		}
		if !found {
			return names
		}
		names = append(names, e.Name)
		if _, err := l.apply(record{Do: opDone, Key: []byte(key), Name: e.Name, Order: e.Order}.encode()); err != nil {
			l.t.Fatal(err)
		}
	}
}

func TestOrder(t *testing.T) {
	s := openTest(t, t.TempDir())
	defer closeTest(t, s)
	l := &log{t: t, to: s, slot: 3}
	for _, alarm := range []api.Alarm{
		alarmAt("late", start.Add(time.Minute)), alarmAt("b", start), alarmAt("a", start), alarmAt("early", start.Add(-time.Hour)),
	} {
		if isNew, err := l.apply(put([]byte("k"), alarm)); err != nil || isNew != true {
			t.Fatal(isNew, err)
		}
	}
	if isNew, err := l.apply(put([]byte("k"), alarmAt("early", start))); err != nil || isNew != false {
		t.Fatal(isNew, err) // it is now the last of those at start
	}
	if got := l.sendOrder("k", start); !slices.Equal(got, []string{"b", "a", "early"}) {
		t.Errorf("the order is %v", got)
	}
	if next := s.known.info(3).next(); next != momentOf(start.Add(time.Minute)) {
		t.Errorf("the next time is %v", next.time())
	}
	if got := l.sendOrder("k", start.Add(time.Hour)); !slices.Equal(got, []string{"late"}) {
		t.Errorf("the rest is %v", got)
	}
	if info := s.known.info(3); info.first != "" || info.totals != (totals{}) {
		t.Errorf("the slot is not empty: %+v", info)
	}
}

func TestReplacedWhileSent(t *testing.T) {
	s := openTest(t, "")
	defer closeTest(t, s)
	l := &log{t: t, to: s}
	key := []byte("k")
	_, _ = l.apply(put(key, alarmAt("x", start)))
	sent, _, _ := s.first(0, key, momentOf(start))
	_, _ = l.apply(put(key, alarmAt("x", start.Add(time.Minute)))) // by the handler of the alarm
	if _, err := l.apply(record{Do: opDone, Key: key, Name: "x", Order: sent.Order}.encode()); err != nil {
		t.Fatal(err)
	}
	if alarm, err := s.Get(0, key, "x", start); err != nil || !alarm.At.Equal(start.Add(time.Minute)) {
		t.Errorf("the new alarm is lost: %+v %v", alarm, err)
	}
}

// An alarm may be replaced by a later one while the runner looks for the next one to send.
func TestReplacedWhileSought(t *testing.T) {
	s := openTest(t, "")
	defer closeTest(t, s)
	l, key, done := &log{t: t, to: s}, []byte("k"), make(chan struct{})
	_, _ = l.apply(put(key, alarmAt("x", start)))
	go func() {
		defer close(done)
		for i := range 300 {
			_, _ = l.apply(put(key, alarmAt("x", start.Add(time.Duration(i%2)*time.Minute))))
		}
	}()
	for {
		select {
		case <-done:
			return
		default:
		}
		if e, found, _ := s.first(0, key, momentOf(start)); found && e.At.After(start) {
			t.Errorf("an alarm would be sent %v before its time", e.At.Sub(start))
			<-done
			return
		}
	}
}

// Alarms of a backup may have higher numbers than the log that they are restored to.
func TestReplacedAfterRestore(t *testing.T) {
	s := openTest(t, "")
	defer closeTest(t, s)
	l, key := &log{t: t, to: s, last: 49}, []byte("k")
	_, _ = l.apply(put(key, alarmAt("x", start))) // record 50
	var backup bytes.Buffer
	view, err := s.View(0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := view.WriteTo(&backup); err != nil {
		t.Fatal(err)
	}
	_ = view.Close()
	if err := s.Restore(0, 49, &backup); err != nil {
		t.Fatal(err)
	}
	sent, _, _ := s.first(0, key, momentOf(start))
	l.last = 49
	_, _ = l.apply(put(key, alarmAt("x", start.Add(time.Minute)))) // record 50 again
	_, _ = l.apply(record{Do: opDone, Key: key, Name: "x", Order: sent.Order}.encode())
	if alarm, err := s.Get(0, key, "x", start); err != nil || !alarm.At.Equal(start.Add(time.Minute)) {
		t.Errorf("the new alarm is lost: %+v %v", alarm, err)
	}
}

func TestFailures(t *testing.T) {
	s := openTest(t, "")
	defer closeTest(t, s)
	l, key := &log{t: t, to: s}, []byte("k")
	_, _ = l.apply(put(key, alarmAt("x", start)))
	for attempt := 1; attempt <= 3; attempt++ {
		e, found, err := s.first(0, key, momentOf(start.Add(time.Hour)))
		if !found || err != nil || e.Failures != attempt-1 {
			t.Fatal(e, found, err)
		}
		_, _ = l.apply(record{Do: opFailed, Key: key, Name: "x", Order: e.Order, At: start.Add(time.Minute), Error: "status 500"}.encode())
	}
	alarm, err := s.Get(0, key, "x", start)
	if err != nil || alarm.Status != api.AlarmDead || alarm.Error != "status 500" || s.known.info(0).totals != (totals{dead: 1}) {
		t.Errorf("after three attempts: %+v %v %+v", alarm, err, s.known.info(0))
	}
	if _, err := l.apply(Replay(key, "x", start)); err != nil {
		t.Fatal(err)
	}
	if got := l.sendOrder("k", start); !slices.Equal(got, []string{"x"}) {
		t.Errorf("replayed: %v", got)
	}
	if _, err := l.apply(Delete(key, "x")); !errors.Is(err, ErrAbsent) {
		t.Errorf("deleting an absent alarm: %v", err)
	}
}

func TestPause(t *testing.T) {
	s := openTest(t, "")
	defer closeTest(t, s)
	l, key := &log{t: t, to: s}, []byte("k")
	_, _ = l.apply(Pause(key, true))
	_, _ = l.apply(put(key, alarmAt("x", start)))
	if next := s.known.info(0).next(); next != 0 {
		t.Errorf("the paused key has its next alarm at %v", next.time())
	}
	_, _ = l.apply(Pause(nil, true))
	_, _ = l.apply(Pause(key, false))
	if got := l.sendOrder("k", start); got != nil {
		t.Errorf("the paused slot sends %v", got)
	}
	_, _ = l.apply(Pause(nil, false))
	if got := l.sendOrder("k", start); !slices.Equal(got, []string{"x"}) {
		t.Errorf("resumed: %v", got)
	}
}

func TestLimit(t *testing.T) {
	tier.Long(t)
	s := openTest(t, "")
	defer closeTest(t, s)
	l, key := &log{t: t, to: s}, []byte("k")
	for i := range api.AlarmsPerKeyMax {
		if _, err := l.apply(put(key, alarmAt(fmt.Sprint(i), start))); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := l.apply(put(key, alarmAt("more", start))); api.CodeOf(err) != api.CodeTooManyAlarms {
		t.Errorf("one more: %v", err)
	}
	if _, err := l.apply(put(key, alarmAt("7", start))); err != nil {
		t.Errorf("replacing one: %v", err)
	}
}

// TestLargestAlarm checks that a slot can be copied if it has the largest alarm that is accepted.
func TestLargestAlarm(t *testing.T) {
	s, replica := openTest(t, ""), openTest(t, "")
	defer closeTest(t, s)
	defer closeTest(t, replica)
	alarm := alarmAt("x", start)
	alarm.Body = strings.Repeat("\x01", api.AlarmBodyMax)
	alarm.Headers = map[string]string{"X": strings.Repeat("&", api.AlarmHeadMax-2)}
	if problem := alarm.Normalize(start); problem != nil {
		t.Fatal(problem)
	}
	if _, err := (&log{t: t, to: s, slot: 5}).apply(put([]byte("k"), alarm)); err != nil {
		t.Fatal(err)
	}
	if err := replica.Restore(5, 1, bytes.NewReader(stateOf(t, s))); err != nil {
		t.Error(err)
	}
}

// TestReplicas applies random records to a store that is closed and opened again, and to one that gets a copy in between. Both must have the
// same state, and one that has sent everything none.
func TestReplicas(t *testing.T) {
	dir := t.TempDir()
	random := rand.New(rand.NewPCG(1, 2))
	first, second := openTest(t, filepath.Join(dir, "a")), openTest(t, "")
	defer func() { closeTest(t, first); closeTest(t, second) }()
	one, two := &log{t: t, to: first, slot: 5}, &log{t: t, to: second, slot: 5}
	now := start
	for step := range 3000 {
		now = now.Add(time.Duration(random.IntN(1000)) * time.Millisecond)
		key, name := []byte(fmt.Sprint("k", random.IntN(5))), fmt.Sprint(random.IntN(20))
		var next []byte
		switch random.IntN(8) {
		case 0:
			next = Delete(key, name)
		case 1:
			next = Replay(key, name, now)
		case 2:
			next = Pause(key, random.IntN(2) == 0)
		case 3, 4:
			next = record{Do: opFailed, Key: key, Name: name, At: now.Add(time.Second)}.encode()
		default:
			next = put(key, alarmAt(name, now.Add(time.Duration(random.IntN(100))*time.Second)))
		}
		gotOne, errOne := one.apply(next)
		gotTwo, errTwo := two.apply(next)
		if gotOne != gotTwo || fmt.Sprint(errOne) != fmt.Sprint(errTwo) {
			t.Fatalf("step %d: %v %v, %v %v", step, gotOne, errOne, gotTwo, errTwo)
		}
		if step%500 == 250 {
			before := first.known.info(5)
			closeTest(t, first)
			first = openTest(t, filepath.Join(dir, "a"))
			if one.to = first; first.known.info(5) != before {
				t.Fatalf("reopened: %+v, not %+v", first.known.info(5), before)
			}
		}
		if step%500 == 499 {
			if err := second.Restore(5, two.position(), bytes.NewReader(stateOf(t, first))); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !bytes.Equal(stateOf(t, first), stateOf(t, second)) {
		t.Fatal("the replicas differ")
	}
	for i := range 5 {
		key := fmt.Sprint("k", i)
		_, _ = one.apply(Pause([]byte(key), false))
		one.sendOrder(key, now.Add(time.Hour))
		found, err := first.OfKey(5, []byte(key), "", 100, now)
		if err != nil {
			t.Fatal(err)
		}
		for _, alarm := range found {
			if alarm.Status != api.AlarmDead {
				t.Errorf("not sent: %+v", alarm)
			}
			_, _ = one.apply(Delete([]byte(key), alarm.Name))
		}
	}
	if view, err := first.View(5); view != nil || err != nil || first.known.info(5).totals != (totals{}) {
		t.Errorf("something is left: %+v %v", first.known.info(5), err)
	}
}

// TestPausedState checks that a state has the same alarms when it is paused, or none.
func TestPausedState(t *testing.T) {
	s := openTest(t, "")
	defer closeTest(t, s)
	l := &log{t: t, to: s, slot: 5}
	_, _ = l.apply(put([]byte("k"), alarmAt("x", start)))
	before := bytes.NewReader(stateOf(t, s))
	for want, from := range map[totals]io.Reader{{waiting: 1, paused: true}: before, {paused: true}: nil} {
		begin, err := s.PausedState(from)
		if err != nil {
			t.Fatal(err)
		}
		state := io.Reader(bytes.NewReader(begin))
		if from != nil {
			state = io.MultiReader(state, from)
		}
		if err := s.Restore(5, l.position(), state); err != nil || s.known.info(5).totals != want {
			t.Errorf("%+v %v, not %+v", s.known.info(5).totals, err, want)
		}
	}
}

func stateOf(t *testing.T, s *Store) []byte {
	t.Helper()
	view, err := s.View(5)
	if err != nil || view == nil {
		t.Fatal(view, err)
	}
	defer view.Close()
	var state bytes.Buffer
	if _, err := view.WriteTo(&state); err != nil {
		t.Fatal(err)
	}
	if err := s.Check(5, bytes.NewReader(state.Bytes())); err != nil {
		t.Error(err)
	}
	return state.Bytes()
}

func (l *log) position() ownership.Seq { return ownership.Seq(l.last) }
