package node

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
)

// TestLeaveWithOnDownWait checks that a node finishes its requests, refuses new ones and then announces that it is leaving.
func TestLeaveWithOnDownWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		node := openNode(t, testConfig(control))
		time.Sleep(time.Second)
		inside, release := make(chan struct{}), make(chan struct{})
		served := make(chan int)
		go func() {
			got := ask(t.Context(), node.Guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				close(inside)
				<-release
			})), "Stead-Key: acme")
			served <- got.Code
		}()
		<-inside
		closed := make(chan error)
		go func() { closed <- node.Close(t.Context()) }()
		time.Sleep(time.Second)
		if got := serving(t, node); got != "draining" || control.count("leaving") != 0 {
			t.Errorf("with a request in progress: %s, %s", got, control.history())
		}
		if beats := control.beaten(); beats[0].Stopping || !beats[len(beats)-1].Stopping {
			t.Errorf("the heartbeats do not say when the node was told to stop: %+v", beats)
		}
		close(release)
		if status, err := <-served, <-closed; status != 200 || err != nil {
			t.Errorf("the request in progress got %d, Close returned %v", status, err)
		}
		if got := control.history(); got != "register beat leaving" {
			t.Error(got)
		}
		if beats := control.beaten(); beats[len(beats)-1].Session != "s1" {
			t.Errorf("the node left in session %q", beats[len(beats)-1].Session)
		}
	})
}

// TestLeaveWithOnDownReset checks that a node stays in the ring, so that it gets its slots back.
func TestLeaveWithOnDownReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		control.lends = true
		config := testConfig(control)
		config.OnDown = api.OnDownReset
		node := openNode(t, config)
		time.Sleep(time.Second)
		closeNode(t, node)
		if got := control.history(); got != "register beat leaving" {
			t.Error(got)
		}
	})
}

// TestLeaveWithoutLending checks that a node serves until the control plane has moved its slots, and then removes itself.
func TestLeaveWithoutLending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		config := testConfig(control)
		config.OnDown = api.OnDownReset
		node := openNode(t, config)
		time.Sleep(time.Second)
		control.script(func() {
			control.onDrain = func() error {
				time.AfterFunc(3*time.Second, func() { control.publish(testring.View(t, 8, 6, "n1")) })
				return nil
			}
		})
		closed := make(chan error)
		go func() { closed <- node.Close(t.Context()) }()
		time.Sleep(2 * time.Second)
		if got := serving(t, node); got != "served" {
			t.Errorf("during the drain: %s", got)
		}
		if err := <-closed; err != nil {
			t.Error(err)
		}
		if got := control.history(); got != "register beat drain beat remove" {
			t.Error(got)
		}
	})
}

// TestLeaveInMaintenance checks that a node in maintenance keeps its slots: its absence is announced.
func TestLeaveInMaintenance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		config := testConfig(control)
		config.OnDown = api.OnDownReset
		node := openNode(t, config)
		time.Sleep(time.Second)
		until := time.Now().Add(time.Minute)
		control.script(func() { control.maintenance = &until })
		closeNode(t, node)
		if got := control.history(); got != "register beat leaving" {
			t.Error(got)
		}
	})
}

// TestLeaveTakesLimitedTime checks that a node stops in time whatever the control plane does.
func TestLeaveTakesLimitedTime(t *testing.T) {
	run := func(name string, onDown api.OnDown, script func(*fakeControl), within time.Duration, want string) {
		synctest.Test(t, func(t *testing.T) {
			control := newFakeControl(testring.View(t, 7, 5, "n0"))
			config := testConfig(control)
			config.OnDown = onDown
			node := openNode(t, config)
			time.Sleep(time.Second + api.NodeBeatInterval/2)
			control.script(func() { script(control) })
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			began := time.Now()
			if err := node.Close(ctx); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if took := time.Since(began); took > within {
				t.Errorf("%s: took %v", name, took)
			}
			if got := control.history(); got != want {
				t.Errorf("%s: %s", name, got)
			}
		})
	}
	unreachable := func(f *fakeControl) {
		f.onBeat = func(api.Beat) error { return errUnreachable }
		f.onDrain = func() error { return errUnreachable }
	}
	run("wait, control plane unreachable", api.OnDownWait, unreachable, time.Second, "register beat leaving")
	run("reset, control plane unreachable", api.OnDownReset, unreachable, time.Second, "register beat drain leaving")
	lastNode := func(f *fakeControl) {
		f.onDrain = func() error { return api.NewProblem(api.CodeLastNode, "") }
	}
	run("the last node", api.OnDownReset, lastNode, time.Second, "register beat drain leaving")
	run("slots stay", api.OnDownReset, func(*fakeControl) {}, 6*time.Second, "register beat drain beat leaving")
}

// TestCloseBeforeRegistration checks that a node that never registered announces nothing.
func TestCloseBeforeRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(nil)
		node := openNode(t, testConfig(control))
		closeNode(t, node)
		if got := control.history(); got != "" {
			t.Error(got)
		}
	})
}

// TestCloseWithAStuckRequest checks that Close returns an error in time if a request does not end.
func TestCloseWithAStuckRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := openNode(t, testConfig(newFakeControl(testring.View(t, 7, 5, "n0"))))
		synctest.Wait()
		stuck := make(chan struct{})
		go ask(t.Context(), node.Guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-stuck })), "Stead-Key: acme")
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		began := time.Now()
		err := node.Close(ctx)
		if took := time.Since(began); err == nil || took > 5*time.Second {
			t.Errorf("%v after %v", err, took)
		}
		close(stuck)
	})
}
