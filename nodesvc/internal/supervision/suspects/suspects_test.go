package suspects

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// byName restricts keys by the start of their names.
type byName struct{}

func (byName) IsSuspect(key []byte) bool { return strings.HasPrefix(string(key), "suspect") }

func (byName) CheckSuspended(key []byte) *api.Problem {
	if string(key) == "suspended" {
		return api.NewProblem(api.CodeKeySuspended, "")
	}
	return nil
}

// begin begins a call, and lets some time pass.
func begin(t *testing.T, tracker *Tracker, key string) *Call {
	t.Helper()
	call := new(Call)
	if err := tracker.Begin(t.Context(), call, []byte(key)); err != nil {
		t.Error(err)
	}
	time.Sleep(time.Millisecond)
	return call
}

func expect(t *testing.T, report api.SuspectReport, want string) {
	t.Helper()
	if got := fmt.Sprint(report.Failure, " ", report.Keys); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(byName{})
		end := func(key string, outcome Outcome) { tracker.End(begin(t, tracker, key), outcome) }
		end("abandoned-before-a-check", Abandoned)
		begin(t, tracker, "open")
		check := time.Now()
		end("abandoned", Abandoned)
		end("failed", ServerError)
		end("answered", Answered)
		end("unsent", NotSent)
		end("broken", Broken)
		end("broken", Broken)
		tracker.Alive(check)
		expect(t, tracker.Died(api.ServiceCrashed), "crashed [broken abandoned open failed]")
		expect(t, tracker.Died(api.ServiceKilled), "unclear []")

		end("earlier", Answered)
		time.Sleep(2 * aftermath)
		end("answered", Answered)
		expect(t, tracker.Died(api.ServiceCrashed), "unclear [answered]")
		end("failed", ServerError)
		expect(t, tracker.Died(api.ServiceKilled), "unclear []")
		begin(t, tracker, "restarted")
		tracker.Forget()
		expect(t, tracker.Died(api.ServiceCrashed), "unclear []")
	})
}

func TestFroze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(byName{})
		tracker.End(begin(t, tracker, "impatient"), Abandoned)
		first := time.Now()
		time.Sleep(time.Second)
		begin(t, tracker, "later")
		expect(t, tracker.Froze(first, time.Now()), "froze [impatient]")

		begin(t, tracker, "slow")
		first = time.Now()
		tracker.End(begin(t, tracker, "answered"), Answered)
		expect(t, tracker.Froze(first, first), " []")
		expect(t, tracker.Froze(first, time.Now()), "froze [slow]")
		tracker.End(begin(t, tracker, "last"), Answered)
		expect(t, tracker.Froze(time.Now(), time.Now()), "unclear [last]")
	})
}

// TestTurns: each request is a key, its start and its length. The result says when each has begun.
func TestTurns(t *testing.T) {
	type request struct {
		key           string
		start, length time.Duration
		outcome       Outcome
	}
	f := func(want string, requests ...request) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			tracker, zero, began := New(byName{}), time.Now(), make([]time.Duration, len(requests))
			var all sync.WaitGroup
			for i, r := range requests {
				all.Go(func() {
					time.Sleep(r.start)
					call := begin(t, tracker, r.key)
					began[i] = call.began.Sub(zero)
					time.Sleep(r.length - time.Millisecond)
					tracker.End(call, r.outcome)
				})
			}
			time.Sleep(2500 * time.Millisecond)
			tracker.Alive(time.Now())
			if all.Wait(); fmt.Sprint(began) != want {
				t.Errorf("got %v, want %s", began, want)
			}
		})
	}
	const ms, s = time.Millisecond, time.Second
	f("[0s 1ms 1s 3ms 2s]", request{"suspect1", 0, s, Answered}, request{"suspect1", ms, ms, Answered}, request{"suspect2", 2 * ms, s, Answered},
		request{"other", 3 * ms, s, Answered}, request{"suspect1", 4 * ms, s, Answered})
	f("[0s 2.5s]", request{"suspect1", 0, ms, Broken}, request{"suspect2", s, s, Answered})
	f("[0s 4s 4.1s]", request{"suspect1", 0, time.Hour, Answered}, request{"suspect2", ms, time.Hour, Answered}, request{"suspect3", 2 * ms, s, Answered})
}

func TestRefusedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(byName{})
		if err := tracker.Begin(t.Context(), new(Call), []byte("suspended")); api.CodeOf(err) != api.CodeKeySuspended {
			t.Errorf("a suspended key: %v", err)
		}
		begin(t, tracker, "suspect1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := tracker.Begin(ctx, new(Call), []byte("suspect2")); api.CodeOf(err) != api.CodeOwnerTimeout {
			t.Errorf("a client that has gone: %v", err)
		}
		expect(t, tracker.Died(api.ServiceCrashed), "crashed [suspect1]")
	})
}

// TestSockets: only a socket whose message has no response is in progress.
func TestSockets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(byName{})
		open := func(key string, serve func(service net.Conn)) net.Conn {
			own, service := net.Pipe()
			go serve(service)
			socket := tracker.Socket(t.Context(), own, []byte(key))
			t.Cleanup(func() { _ = socket.Close() })
			return socket
		}
		talk := func(socket net.Conn) {
			_, _ = socket.Write([]byte{1})
			_, _ = socket.Read(make([]byte, 1))
		}
		talk(open("answered", func(c net.Conn) { _, _ = c.Read(make([]byte, 1)); _, _ = c.Write([]byte{1}) }))
		talk(open("fatal", func(c net.Conn) { _, _ = c.Read(make([]byte, 1)); _ = c.Close() }))
		idle := open("idle", func(c net.Conn) { _ = c.Close() })
		_, _ = idle.Read(make([]byte, 1))
		talk(idle) // the client confirms the end
		if len(tracker.Broke()) != 1 {
			t.Error("no call has broken")
		}
		expect(t, tracker.Died(api.ServiceKilled), "killed [fatal]")
		if _, err := open("suspended", func(net.Conn) {}).Write([]byte{1}); api.CodeOf(err) != api.CodeKeySuspended {
			t.Errorf("a message of a suspended key: %v", err)
		}
	})
}
