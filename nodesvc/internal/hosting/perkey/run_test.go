//go:build linux

package perkey

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// TestIdleProgramSleeps: each request begins the idle time again. What the program saves at its end is replicated.
func TestIdleProgramSleeps(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.send("other", "GET /", "").wantCode(api.CodeKeyUnknown)
		r.wantAwake(0)
		for range 2 {
			r.succeed("acme", "POST /write/page", "text")
			time.Sleep(IdleDefault - time.Second)
			r.wantAwake(1)
		}
		time.Sleep(2 * time.Second)
		r.wantAwake(0)
		r.wantStored("acme", "saved", "at SIGTERM")
		r.send("acme", "GET /read/page", "").want(http.StatusOK, "text")
	})
}

func TestWriteOutsideOfRequestsIsReplicated(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.succeed("acme", "GET /later/job", "done")
		time.Sleep(saveDelay + pollInterval + cutDelay)
		r.wantStored("acme", "job", "done")
		r.wantAwake(1)
	})
}

// TestReadThatRenewsTime is no write. An unsafe request waits for that time.
func TestReadThatRenewsTime(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.succeed("acme", "POST /write/session", "user|ann")
		written := r.stored("acme")["session"].modified
		r.succeed("acme", "GET /touch/session", "")
		if !r.stored("acme")["session"].modified.Equal(written) {
			t.Error("a read has replicated the time")
		}
		r.succeed("acme", "POST /read/session", "")
		if !r.stored("acme")["session"].modified.After(written) {
			t.Error("the replicas lack the time after an unsafe request")
		}
	})
}

// TestCrashesBackOff: half a write is undone, the waits double, and a restart forgives.
func TestCrashesBackOff(t *testing.T) {
	inRig(t, nil, acmeAndBob, func(t *testing.T, r *rig) {
		r.succeed("acme", "POST /write/page", "text")
		crash := func() {
			t.Helper()
			r.send("acme", "POST /crash/page", "").wantCode(api.CodeWriteUndone)
			r.wantStored("acme", "page", "text")
		}
		crash()
		for _, backoff := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
			crash()
			time.Sleep(backoff - 200*time.Millisecond)
			r.send("acme", "GET /", "").wantCode(api.CodeKeySuspended)
			r.succeed("bob", "GET /", "")
			time.Sleep(400 * time.Millisecond)
		}
		crash()
		r.restart("acme")
		r.send("acme", "GET /read/page", "").want(http.StatusOK, "text")
		r.wantNothingSetAside()
	})
}

// TestFailedStarts: the node names a key, with the reason and the last output, until it starts or is deleted.
func TestFailedStarts(t *testing.T) {
	inRig(t, func(s *setup) { s.StartTimeout = 5 * time.Second }, acmeAndBob, func(t *testing.T, r *rig) {
		r.onStart = func(p *fakeProgram) { fmt.Fprintln(p.output, "the settings are wrong") }
		for _, key := range acmeAndBob {
			r.send(key, "GET /", "").wantCode(api.CodeKeySuspended)
		}
		failed := r.Report().Failed
		if failed == nil || failed.Count != 2 || failed.Examples[0].Key != "acme" {
			t.Fatalf("the node names %+v", failed)
		}
		if reason := failed.Examples[0].Reason; !strings.Contains(reason, "--start-timeout") || !strings.Contains(reason, "the settings are wrong") {
			t.Error(reason)
		}
		r.delete("bob")
		r.onStart = nil
		r.succeed("acme", "GET /", "")
		if failed := r.Report().Failed; failed != nil {
			t.Errorf("the node still names %+v", failed)
		}
	})
}

// TestProgramStartsSlowly: a request of a proxy is sent back before its deadline, and does not reach the program.
func TestProgramStartsSlowly(t *testing.T) {
	inRig(t, func(s *setup) { s.CreateOnRequest = true }, nil, func(t *testing.T, r *rig) {
		r.onStart = func(p *fakeProgram) { time.AfterFunc(5*time.Second, p.listen) }
		got := r.sendAsProxy("POST /write/late", 2*time.Second)
		if got.Code != http.StatusMisdirectedRequest || got.Header().Get(api.HeaderStarting) == "" {
			t.Fatalf("%+v", got.ResponseRecorder)
		}
		r.send("acme", "GET /read/late", "").want(http.StatusConflict, "no such file")
	})
}

// TestAwakeMax: an idle program makes room. One with a stream is not idle, and ends when its key leaves.
func TestAwakeMax(t *testing.T) {
	inRig(t, func(s *setup) { s.AwakeMax = 1 }, acmeAndBob, func(t *testing.T, r *rig) {
		r.succeed("acme", "GET /", "")
		time.Sleep(time.Second)
		ended, _ := r.begin("bob", "GET /stream/event-stream")
		r.wantStored("acme", "saved", "at SIGTERM")
		time.Sleep(IdleDefault + time.Second)
		r.send("acme", "GET /", "").wantCode(api.CodeOverloaded)
		r.wantAwake(1)
		r.control.TakeAway(r.slot("bob"))
		<-ended
		wait.For(t, "the program of a key that has left to end", func() bool { return r.Report().Awake == 0 })
	})
}

// TestAbandonedRequestKeepsProgram: a program may go on with a request whose client has gone, so it is not idle.
func TestAbandonedRequestKeepsProgram(t *testing.T) {
	inRig(t, func(s *setup) { s.AwakeMax, s.Idle = 1, time.Second }, acmeAndBob, func(t *testing.T, r *rig) {
		_, leave := r.begin("acme", "POST /hang")
		leave()
		time.Sleep(abandonedTime - time.Second)
		r.send("bob", "GET /", "").wantCode(api.CodeOverloaded)
		time.Sleep(2 * time.Second)
		r.succeed("bob", "GET /", "")
	})
}

func (r *rig) schedule(name, path string, in time.Duration) error {
	alarm := api.Alarm{Name: name, At: time.Now().Add(in), Method: http.MethodPost, Path: path, Body: "yes"}
	return r.node.Alarms.Schedule(r.t.Context(), []byte("acme"), alarm)
}

// TestAlarmCreatesKey: where requests create keys, an alarm that was acknowledged does so, too.
func TestAlarmCreatesKey(t *testing.T) {
	inRig(t, func(s *setup) { s.CreateOnRequest = true }, nil, func(t *testing.T, r *rig) {
		r.check(r.schedule("first", "/write/woken", 0))
		time.Sleep(5 * time.Second)
		r.wantStored("acme", "woken", "yes")
	})
}

// TestAlarmOutlastsItsWake: a program that schedules its alarm at each start gets the one that has woken it.
func TestAlarmOutlastsItsWake(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.onStart = func(p *fakeProgram) {
			go func() {
				if err := r.schedule("own", "/", time.Hour); err != nil {
					t.Error(err)
				}
				p.listen()
			}()
		}
		r.check(r.schedule("own", "/write/woken", 0))
		time.Sleep(5 * time.Second)
		r.wantStored("acme", "woken", "yes")
	})
}

// TestNewKeysLeaveNoAudits: otherwise they cost work while they sleep, and the writes of other keys wait behind them.
func TestNewKeysLeaveNoAudits(t *testing.T) {
	inRig(t, nil, acmeAndBob, func(t *testing.T, r *rig) {
		if report := r.auditor.Report(); report != (api.AuditReport{}) {
			t.Errorf("%+v", report)
		}
	})
}
