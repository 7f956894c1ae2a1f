package node

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// askEngine sends a request through the guard of a node with an engine.
func askEngine(t *testing.T, f *fakeEngine, handler func(*Node) http.HandlerFunc, header ...string) (got *httptest.ResponseRecorder) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		config, _ := engineConfig(t, f)
		node := openNode(t, config)
		defer closeNode(t, node)
		synctest.Wait()
		got = ask(t.Context(), node.Guard(handler(node)), append(header, "Stead-Key: acme")...)
	})
	return got
}

func noResponse(*Node) http.HandlerFunc { return func(http.ResponseWriter, *http.Request) {} }

// TestGuardWithEngine checks that the engine decides which requests a node serves.
func TestGuardWithEngine(t *testing.T) {
	run := func(state replication.ServingState, stamp string, status int, code api.Code, epoch string) {
		t.Helper()
		got := askEngine(t, newFakeEngine(state), noResponse, "Stead-Epoch: "+stamp)
		if got.Code != status || !strings.Contains(got.Body.String(), string(code)) || got.Header().Get(api.HeaderEpoch) != epoch {
			t.Errorf("state %d, stamp %s: %d %s, epoch %q", state, stamp, got.Code, got.Body, got.Header().Get(api.HeaderEpoch))
		}
		if status == 503 && got.Header().Get("Retry-After") == "" {
			t.Errorf("state %d, stamp %s: no Retry-After", state, stamp)
		}
	}
	run(replication.Serving, "5", 200, "", "5")
	run(replication.Serving, "4", 200, "", "5")
	run(replication.Serving, "6", 200, "", "5") // after the wait, the node's own role decides
	run(replication.NotServedHere, "5", 421, api.CodeNotOwner, "5")
	run(replication.NotServedHere, "6", 421, api.CodeNotOwner, "5")
	run(replication.ServingSoon, "5", 503, api.CodeSlotMoving, "")
}

// TestGuardWaitsForTheSlot checks that a request waits until the node serves its slot or knows that another
// one does.
func TestGuardWaitsForTheSlot(t *testing.T) {
	run := func(next replication.ServingState, status int) {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeEngine(replication.ServingSoon)
			config, _ := engineConfig(t, f)
			node := openNode(t, config)
			defer closeNode(t, node)
			synctest.Wait()
			time.AfterFunc(30*time.Millisecond, func() { f.setStatus(next, 6, "n1") })
			began := time.Now()
			got := ask(t.Context(), node.Guard(noResponse(node)), "Stead-Key: acme", "Stead-Epoch: 5")
			if got.Code != status || got.Header().Get(api.HeaderEpoch) != "6" || time.Since(began) != 30*time.Millisecond {
				t.Errorf("%d with epoch %s after %v", got.Code, got.Header().Get(api.HeaderEpoch), time.Since(began))
			}
		})
	}
	run(replication.Serving, 200)
	run(replication.NotServedHere, 421)
}

// TestWaitingRequestsAreLimitedByMemory checks that a request is refused at once, as retryable, if the memory limit is
// reached.
func TestWaitingRequestsAreLimitedByMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, _ := engineConfig(t, newFakeEngine(replication.ServingSoon))
		node := openNode(t, config)
		defer closeNode(t, node)
		synctest.Wait()
		leave, ok := node.slots.Parking.Enter(nodeslots.ParkedBytesMax - nodeslots.ParkedCostMin - nodeslots.ParkedBodyMax)
		if !ok {
			t.Fatal("the first request was not admitted")
		}
		done := make(chan int, 1)
		go func() { done <- ask(t.Context(), node.Guard(noResponse(node)), "Stead-Key: acme").Code }()
		synctest.Wait()
		began := time.Now()
		got := ask(t.Context(), node.Guard(noResponse(node)), "Stead-Key: acme")
		if got.Code != 503 || !strings.Contains(got.Body.String(), "slot_moving") || got.Header().Get("Retry-After") == "" || time.Since(began) != 0 {
			t.Errorf("%d %s after %v", got.Code, got.Body, time.Since(began))
		}
		if _, err := node.Update(t.Context(), []byte("other"), nil); api.CodeOf(err) != api.CodeSlotMoving {
			t.Errorf("an update was admitted: %v", err)
		}
		<-done
		leave()
		if stats := node.Stats(); stats.ParkedBytes != 0 || stats.Parked != 0 || stats.Unparked != 1 {
			t.Errorf("stats %+v", stats)
		}
	})
}

// TestWriteError checks the responses of WriteError. They depend on whether anything was appended and on who
// serves the slot by then.
func TestWriteError(t *testing.T) {
	run := func(name string, failures []error, after replication.ServingState, status int, code api.Code, epoch string) {
		t.Helper()
		f := newFakeEngine(replication.Serving)
		f.onUpdate = func() error {
			f.setStatus(after, 6, "n1")
			err := failures[0]
			failures = failures[1:]
			return err
		}
		updates := len(failures)
		got := askEngine(t, f, func(node *Node) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				for range updates {
					propose := func() ([]byte, error) { return []byte("x"), nil }
					if _, err := node.Update(r.Context(), guard.KeyOf(r.Context()), propose); err != nil {
						guard.WriteError(w, r, err)
						return
					}
				}
			}
		})
		if got.Code != status || !strings.Contains(got.Body.String(), string(code)) || got.Header().Get(api.HeaderEpoch) != epoch {
			t.Errorf("%s: %d %s, epoch %q, want %d %s %q", name, got.Code, got.Body, got.Header().Get(api.HeaderEpoch), status, code, epoch)
		}
		if repeatable := got.Header().Get("Retry-After") != ""; repeatable != (code != "" && api.Codes[code].Retry) {
			t.Errorf("%s: retryable: %t", name, repeatable)
		}
		if owner := got.Header().Get(api.HeaderOwner); (owner == "n1") != (status == 421) {
			t.Errorf("%s: owner %q", name, owner)
		}
	}
	elsewhere := api.NewProblem(api.CodeNotOwner, "")
	moving := api.NewProblem(api.CodeSlotMoving, "")
	unknown := api.NewProblem(api.CodeOutcomeUnknown, "")
	run("done", []error{nil}, replication.Serving, 200, "", "5")
	run("served elsewhere", []error{elsewhere}, replication.NotServedHere, 421, api.CodeNotOwner, "6")
	run("moved since", []error{moving}, replication.NotServedHere, 421, api.CodeNotOwner, "6")
	run("moving", []error{moving}, replication.ServingSoon, 503, api.CodeSlotMoving, "5")
	run("moved there and back", []error{elsewhere}, replication.Serving, 503, api.CodeSlotMoving, "5")
	run("served elsewhere after an update", []error{nil, elsewhere}, replication.NotServedHere, 503, api.CodeOutcomeUnknown, "5")
	run("moving after an update", []error{nil, moving}, replication.ServingSoon, 503, api.CodeOutcomeUnknown, "5")
	run("unknown", []error{unknown}, replication.NotServedHere, 503, api.CodeOutcomeUnknown, "5")
	run("full", []error{api.NewProblem(api.CodeStorageFull, "")}, replication.Serving, 507, api.CodeStorageFull, "5")
	run("any other error", []error{errUnreachable}, replication.Serving, 500, api.CodeInternal, "5")
}

// TestUpdateWithoutRecord checks that a request whose updates had no records can still be redirected.
func TestUpdateWithoutRecord(t *testing.T) {
	f := newFakeEngine(replication.Serving)
	got := askEngine(t, f, func(node *Node) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			key := guard.KeyOf(r.Context())
			_, none := node.Update(r.Context(), key, func() ([]byte, error) { return nil, nil })
			_, refused := node.Update(r.Context(), key, func() ([]byte, error) { return nil, errUnreachable })
			if none != nil || !errors.Is(refused, errUnreachable) {
				t.Errorf("%v, %v", none, refused)
			}
			f.setStatus(replication.NotServedHere, 6, "n1")
			guard.WriteError(w, r, api.NewProblem(api.CodeNotOwner, ""))
		}
	})
	if got.Code != 421 || got.Header().Get(api.HeaderEpoch) != "6" {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}

// TestUpdateOfAnotherSlot checks that a request is only redirected for its own slot.
func TestUpdateOfAnotherSlot(t *testing.T) {
	f := newFakeEngine(replication.Serving)
	f.onUpdate = func() error { return api.NewProblem(api.CodeNotOwner, "") }
	askEngine(t, f, func(node *Node) http.HandlerFunc {
		return func(_ http.ResponseWriter, r *http.Request) {
			propose := func() ([]byte, error) { return []byte("x"), nil }
			_, own := node.Update(r.Context(), []byte("acme"), propose)
			_, other := node.Update(r.Context(), []byte("another"), propose)
			_, outside := node.Update(context.WithoutCancel(t.Context()), []byte("another"), propose)
			if api.CodeOf(own) != api.CodeNotOwner || api.CodeOf(other) != api.CodeSlotMoving || api.CodeOf(outside) != api.CodeNotOwner {
				t.Errorf("own %v, other %v, outside of a request %v", own, other, outside)
			}
		}
	})
}

// TestLocalRead checks that only the header Stead-Read: local makes a read local.
func TestLocalRead(t *testing.T) {
	run := func(want bool, header ...string) {
		f := newFakeEngine(replication.Serving)
		f.onRead = func(local bool) error {
			if local != want {
				t.Errorf("%v: local %t", header, local)
			}
			return nil
		}
		askEngine(t, f, func(node *Node) http.HandlerFunc {
			return func(_ http.ResponseWriter, r *http.Request) {
				if err := node.Read(r.Context(), guard.KeyOf(r.Context()), nil); err != nil {
					t.Error(err)
				}
				if epoch, serves := node.Epoch(slotIn(t, r)); epoch != 5 || !serves {
					t.Errorf("epoch %d, %t", epoch, serves)
				}
			}
		}, header...)
	}
	run(false)
	run(true, "Stead-Read: local")
	run(false, "Stead-Read: strict")
}

// slotIn returns the slot of a request, which must have one.
func slotIn(t *testing.T, r *http.Request) api.Slot {
	t.Helper()
	slot, ok := guard.SlotOf(r.Context())
	if !ok {
		t.Fatal("the request has no slot")
	}
	return slot
}

// TestUpdateWithoutService checks that Update fails on a node without a service, whose epochs come from the ring.
func TestUpdateWithoutService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := openNode(t, testConfig(newFakeControl(testring.View(t, 7, 5, "n0"))))
		defer closeNode(t, node)
		synctest.Wait()
		if _, err := node.Update(t.Context(), []byte("acme"), nil); api.CodeOf(err) != api.CodeInternal {
			t.Errorf("%v", err)
		}
		if epoch, serves := node.Epoch(3); epoch != 5 || !serves {
			t.Errorf("epoch %d, %t", epoch, serves)
		}
	})
}

// TestLeaveWithReplicas checks that a node hands its slots over, then announces that it is leaving, and redirects
// late requests until it is closed.
func TestLeaveWithReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		config, control := engineConfig(t, f)
		config.OnDown = api.OnDownReset // has no effect with replicas
		node := openNode(t, config)
		synctest.Wait()
		f.onHandOver = func(context.Context) error {
			if got := serving(t, node); got != "served" || strings.Contains(control.history(), "leaving") {
				t.Errorf("during the handover: %s after %s", got, control.history())
			}
			f.setStatus(replication.NotServedHere, 6, "n1")
			return nil
		}
		if err := node.Leave(t.Context()); err != nil {
			t.Error(err)
		}
		got := ask(t.Context(), node.Guard(noResponse(node)), "Stead-Key: acme", "Stead-Epoch: 5")
		if got.Code != 421 || got.Header().Get(api.HeaderOwner) != "n1" || got.Header().Get(api.HeaderEpoch) != "6" {
			t.Errorf("a late request got %d %s", got.Code, got.Body)
		}
		f.setStatus(replication.Serving, 6, "n0")
		if got := serving(t, node); got != "draining" {
			t.Errorf("a late request for a slot that no node has taken: %s", got)
		}
		closeNode(t, node)
		if got := control.history(); got != "register beat leaving" {
			t.Error(got)
		}
	})
}

// TestHandoverTakesLimitedTime checks that the node leaves in time even if no node takes its slots.
func TestHandoverTakesLimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		f.onHandOver = func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
		config, control := engineConfig(t, f)
		node := openNode(t, config)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		began := time.Now()
		if err := node.Close(ctx); err != nil || time.Since(began) != 5*time.Second+membership.Linger {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		if got := control.history(); !strings.HasSuffix(got, "leaving") {
			t.Error(got)
		}
	})
}

// TestDamagedNodeStoresNoAnnexAlone checks that a node with damage leaves its slots in a state that another replica has.
func TestDamagedNodeStoresNoAnnexAlone(t *testing.T) {
	run := func(isAlone, isDamaged, wantStored bool) {
		synctest.Test(t, func(t *testing.T) {
			f, isStored := newFakeEngine(replication.Serving), false
			f.isAlone = isAlone
			f.onUpdate = func() error { isStored = true; return nil }
			config, _ := engineConfig(t, f)
			node := openNode(t, config)
			defer closeNode(t, node)
			synctest.Wait()
			if isDamaged {
				node.life.Fail(sticky.ErrDamaged)
			}
			err := node.UpdateAnnex(t.Context(), 1, []byte("annex"), func(yield func([]byte, error) bool) { yield([]byte("record"), nil) })
			if isStored != wantStored || slotaccess.NothingAppended(err) == wantStored {
				t.Errorf("alone: %v, damaged: %v: stored: %v, with error %v", isAlone, isDamaged, isStored, err)
			}
		})
	}
	run(true, true, false)
	run(true, false, true)
	run(false, true, true)
}
