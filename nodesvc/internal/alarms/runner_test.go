package alarms

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/tests/wait"
)

// testEngine applies records to a store at once. It serves all slots until it is told otherwise.
type testEngine struct {
	t     *testing.T
	store *Store

	mu      sync.Mutex
	last    uint64
	state   replication.ServingState
	changed chan struct{}
	broken  error // the result of UpdateAlarms; nil: it works
}

func (e *testEngine) SlotStatus(api.Slot) replication.SlotStatus {
	e.mu.Lock()
	defer e.mu.Unlock()
	return replication.SlotStatus{State: e.state, Changed: e.changed}
}

func (e *testEngine) set(state replication.ServingState, slot api.Slot) {
	e.mu.Lock()
	e.state = state
	close(e.changed)
	e.changed = make(chan struct{})
	e.mu.Unlock()
	e.store.ServingChanged(slot)
}

func (e *testEngine) HoldForAlarm(ctx context.Context, slot api.Slot, during func(context.Context)) bool {
	may := e.MaySendAlarms(slot)
	if may {
		during(ctx)
	}
	return may
}

func (e *testEngine) Read(_ context.Context, _ api.Slot, read func() error, _ bool) error {
	return read()
}

func (e *testEngine) MaySendAlarms(api.Slot) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.broken == nil && e.state == replication.Serving
}

func (e *testEngine) setBroken(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.broken = err
}

func (e *testEngine) UpdateAlarms(_ context.Context, slot api.Slot, record []byte) (any, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.broken != nil {
		return nil, e.broken
	}
	e.last++
	return (&log{t: e.t, to: e.store, slot: slot, last: e.last}).apply(record)
}

// testRunner runs a Runner with a service.
type testRunner struct {
	*Runner
	engine *testEngine

	mu      sync.Mutex
	sent    []string // "key name attempt", when the service has responded
	atOnce  map[string]int
	respond func(key string, alarm api.Alarm, attempt int) error
}

func startRunner(t *testing.T, respond func(key string, alarm api.Alarm, attempt int) error) *testRunner {
	t.Helper()
	store := openTest(t, "")
	r := &testRunner{atOnce: make(map[string]int), respond: respond}
	r.engine = &testEngine{t: t, store: store, state: replication.Serving, changed: make(chan struct{})}
	r.Runner = NewRunner(RunnerConfig{Store: store, Engine: r.engine, Logger: slog.New(slog.DiscardHandler), Send: r.send})
	ctx, cancel := context.WithCancel(t.Context())
	go r.Run(ctx)
	t.Cleanup(func() {
		cancel()
		r.Stop(context.Background())
		closeTest(t, store)
	})
	return r
}

func (r *testRunner) send(_ context.Context, _ api.Slot, rawKey []byte, alarm api.Alarm, attempt int) error {
	key := string(rawKey)
	r.mu.Lock()
	r.atOnce[key]++
	if r.atOnce[key] > 1 {
		r.engine.t.Errorf("two alarms of key %s are sent at once", key)
	}
	r.mu.Unlock()
	var err error
	if r.respond != nil {
		err = r.respond(key, alarm, attempt)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.atOnce[key]--
	r.sent = append(r.sent, fmt.Sprint(key, " ", alarm.Name, " ", attempt))
	return err
}

func (r *testRunner) schedule(slot api.Slot, key string, alarms ...api.Alarm) {
	r.engine.t.Helper()
	for _, alarm := range alarms {
		if _, err := r.engine.UpdateAlarms(context.Background(), slot, Put([]byte(key), alarm, time.Now())); err != nil {
			r.engine.t.Fatal(err)
		}
	}
}

// await waits until the service has responded to n alarms, and returns them.
func (r *testRunner) await(n int) (sent []string) {
	r.engine.t.Helper()
	wait.NoError(r.engine.t, func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if sent = slices.Clone(r.sent); len(sent) < n {
			return fmt.Errorf("not %d alarms were sent, but %v", n, sent)
		}
		return nil
	})
	return sent
}

func TestRunnerSendsInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // no time passes while the alarms are scheduled
		r := startRunner(t, nil)
		now := time.Now()
		r.schedule(1, "a", alarmAt("3", now.Add(60*time.Millisecond)), alarmAt("2", now.Add(30*time.Millisecond)), alarmAt("1", now))
		if got := r.await(3); !slices.Equal(got, []string{"a 1 1", "a 2 1", "a 3 1"}) {
			t.Errorf("sent %v", got)
		}
	})
}

func TestRunnerManyKeys(t *testing.T) {
	r := startRunner(t, func(string, api.Alarm, int) error { time.Sleep(time.Millisecond); return nil })
	const keys = 3 * sendingMax
	for i := range keys {
		r.schedule(api.Slot(i%testSlots), fmt.Sprint("k", i), alarmAt("x", time.Now()), alarmAt("y", time.Now()))
	}
	if got := r.await(2 * keys); len(got) != 2*keys {
		t.Errorf("%d alarms were sent", len(got))
	}
}

// TestRunnerSlowKey checks that a key whose alarm takes long does not delay another one of its slot.
func TestRunnerSlowKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, respond := make(chan struct{}), make(chan struct{})
		r := startRunner(t, func(key string, _ api.Alarm, _ int) error {
			if key == "slow" {
				close(begun)
				<-respond
			}
			return nil
		})
		defer close(respond)
		r.schedule(1, "slow", alarmAt("x", time.Now()))
		<-begun
		r.schedule(1, "b", alarmAt("x", time.Now()), alarmAt("y", time.Now().Add(20*time.Millisecond)))
		if got := r.await(2); !slices.Equal(got, []string{"b x 1", "b y 1"}) {
			t.Errorf("sent %v", got)
		}
	})
}

// TestRunnerRetries checks that a failed alarm is sent again later, and does not delay the next one.
func TestRunnerRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(t, func(_ string, alarm api.Alarm, attempt int) error {
			if alarm.Name == "fails" && attempt == 1 {
				return errors.New("not now")
			}
			return nil
		})
		r.schedule(1, "a", alarmAt("fails", time.Now().Add(-time.Second)), alarmAt("works", time.Now()))
		if got := r.await(3); !slices.Equal(got, []string{"a fails 1", "a works 1", "a fails 2"}) {
			t.Errorf("sent %v", got)
		}
	})
}

// TestRunnerNextOfSameName checks that an alarm which schedules its own name is sent until it has succeeded or is dead, and then the next one.
func TestRunnerNextOfSameName(t *testing.T) {
	f := func(outcomes []error, want string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var r *testRunner
			var got []string
			r = startRunner(t, func(key string, alarm api.Alarm, attempt int) error {
				if got = append(got, fmt.Sprint(alarm.Path, " ", attempt)); alarm.Path == "/next" {
					return nil
				}
				next := alarmAt("tick", time.Now())
				next.Path = "/next"
				if _, err := r.engine.UpdateAlarms(t.Context(), 1, r.PutByService(1, []byte(key), next, time.Now())); err != nil {
					t.Error(err)
				}
				if shown, err := r.engine.store.Get(1, []byte(key), "tick", time.Now()); err != nil || (shown.Path == "/next") != (attempt == 1) {
					t.Errorf("in attempt %d, the alarm is %+v %v", attempt, shown, err)
				}
				return outcomes[len(got)-1]
			})
			r.schedule(1, "a", alarmAt("tick", time.Now()))
			time.Sleep(time.Minute)
			synctest.Wait()
			if left := r.engine.store.known.info(1).totals; fmt.Sprint(got) != want || left != (totals{}) {
				t.Errorf("sent %v, want %s; left are %+v", got, want, left)
			}
		})
	}
	failure := errors.New("status 500")
	f([]error{nil}, "[/ 1 /next 1]")
	f([]error{ErrNotSent, nil}, "[/ 1 / 1 /next 1]") // no outcome is recorded, as if the node had failed
	f([]error{failure, nil}, "[/ 1 / 2 /next 1]")
	f([]error{failure, failure, failure}, "[/ 1 / 2 / 3 /next 1]")
}

// TestRunnerTimeout checks that the error of an alarm says that the service was too slow.
func TestRunnerTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(t, func(string, api.Alarm, int) error {
			time.Sleep(sendTimeout + time.Second)
			return errors.New("status 504")
		})
		r.schedule(1, "a", alarmAt("x", time.Now()))
		time.Sleep(sendTimeout + 2*time.Second)
		alarm, err := r.engine.store.Get(1, []byte("a"), "x", time.Now())
		if err != nil || alarm.Error != "no response within 60 seconds" {
			t.Errorf("got %+v %v", alarm, err)
		}
	})
}

// TestRunnerNotPrimary checks that a node sends nothing while another one serves the slot, and all that is late when it takes over.
func TestRunnerNotPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(t, nil)
		r.engine.set(replication.NotServedHere, 1)
		r.schedule(1, "a", alarmAt("x", time.Now()))
		time.Sleep(20 * time.Millisecond)
		if r.mu.Lock(); len(r.sent) > 0 {
			t.Errorf("a follower has sent %v", r.sent)
		}
		r.mu.Unlock()
		r.engine.set(replication.Serving, 1)
		r.await(1)
	})
}

// TestRunnerCancels checks that a request ends when another node has taken over its slot or this one stops, and that this costs no attempt.
func TestRunnerCancels(t *testing.T) {
	f := func(interrupt func(*testRunner), after time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			r, ended := startRunner(t, nil), make(chan time.Time, 1)
			synctest.Wait()
			r.config.Send = func(ctx context.Context, _ api.Slot, _ []byte, _ api.Alarm, _ int) error {
				<-ctx.Done()
				ended <- time.Now()
				return ctx.Err()
			}
			r.schedule(1, "a", alarmAt("x", time.Now()))
			time.Sleep(time.Second)
			r.engine.set(replication.ServingSoon, 1) // a handover waits for the request
			time.Sleep(time.Second)
			began := time.Now()
			interrupt(r)
			if took := (<-ended).Sub(began); took != after {
				t.Errorf("the request has ended after %v, want %v", took, after)
			}
			synctest.Wait()
			if alarm, err := r.engine.store.Get(1, []byte("a"), "x", time.Now()); err != nil || alarm.Failures > 0 {
				t.Errorf("got %+v %v", alarm, err)
			}
		})
	}
	f(func(r *testRunner) { r.engine.set(replication.NotServedHere, 1) }, 0)
	f(func(r *testRunner) { r.Stop(context.Background()) }, stopWait)
}

// TestRunnerTakesTurns checks that keys with long queues of slow alarms leave a place for another key.
func TestRunnerTakesTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(t, func(string, api.Alarm, int) error { time.Sleep(time.Second); return nil })
		for i := range 10 * sendingMax {
			r.schedule(1, fmt.Sprint("k", i%sendingMax), alarmAt(fmt.Sprint(i), time.Now()))
		}
		time.Sleep(time.Second / 2)
		r.schedule(2, "other", alarmAt("x", time.Now()))
		time.Sleep(2 * time.Second)
		if _, err := r.engine.store.Get(2, []byte("other"), "x", time.Now()); !errors.Is(err, ErrAbsent) {
			t.Errorf("the alarm still waits: %v", err)
		}
	})
}

// TestLatenessOfPastTimes checks that an alarm is not late by the time that had passed when it was scheduled.
func TestLatenessOfPastTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(t, nil)
		r.engine.set(replication.NotServedHere, 1)
		r.schedule(1, "a", alarmAt("past", time.Now().AddDate(-20, 0, 0)), alarmAt("soon", time.Now().Add(time.Second)))
		time.Sleep(3 * time.Second)
		r.engine.set(replication.Serving, 1)
		synctest.Wait()
		if stats := r.Stats(func(api.Slot) bool { return true }); stats.Sent != 2 || stats.LatenessSum != (3+2)*time.Second {
			t.Errorf("%+v", stats)
		}
	})
}

// TestRunnerNotWritable checks that nothing is sent whose outcome could not be recorded, such as while a disk is full.
func TestRunnerNotWritable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(t, nil)
		r.schedule(1, "a", alarmAt("x", time.Now().Add(30*time.Millisecond)))
		r.engine.setBroken(api.NewProblem(api.CodeStorageFull, ""))
		time.Sleep(60 * time.Millisecond)
		if r.mu.Lock(); len(r.sent) > 0 {
			t.Errorf("sent %v", r.sent)
		}
		r.mu.Unlock()
		r.engine.setBroken(nil)
		r.await(1)
	})
}

// After a failover, the hold of an attempt can record nothing, although the slot is back. The alarm is sent again, with a new hold.
func TestRunnerGivesUpLostHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *testRunner
		loseHold := sync.OnceFunc(func() { r.engine.setBroken(api.NewProblem(api.CodeNotOwner, "")) })
		r = startRunner(t, func(string, api.Alarm, int) error { loseHold(); return nil })
		r.schedule(1, "a", alarmAt("x", time.Now()))
		r.await(1)
		synctest.Wait()
		r.engine.setBroken(nil)
		r.await(2)
	})
}

// TestRunnerRecordsLater checks that an alarm is sent only once if its outcome cannot be recorded for a while.
func TestRunnerRecordsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *testRunner
		r = startRunner(t, func(string, api.Alarm, int) error {
			r.engine.setBroken(api.NewProblem(api.CodeStorageFull, ""))
			return nil
		})
		r.schedule(1, "a", alarmAt("x", time.Now()))
		r.await(1)
		time.Sleep(50 * time.Millisecond)
		r.engine.setBroken(nil)
		wait.For(t, "the alarm to be deleted", func() bool {
			_, err := r.engine.store.Get(1, []byte("a"), "x", time.Now())
			return errors.Is(err, ErrAbsent)
		})
		if got := r.await(1); len(got) != 1 {
			t.Errorf("sent %v", got)
		}
	})
}
