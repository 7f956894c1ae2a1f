package gate

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// wantEndAfter checks that a request lasts for a time from now on, and ends soon after it.
func (c *client) wantEndAfter(t *testing.T, after time.Duration) {
	t.Helper()
	if after > 0 {
		time.Sleep(after - time.Millisecond)
		if c.hasEnded() {
			t.Errorf("the request has ended before %v: %q", after, c.soFar())
		}
	}
	time.Sleep(2 * finishTime)
	if !c.hasEnded() {
		t.Errorf("the request has not ended after %v: %q", after, c.soFar())
	}
}

// TestWaitingRequestsEndWithTheirSlot: a poll is redirected, so that its client notices nothing.
func TestWaitingRequestsEndWithTheirSlot(t *testing.T) {
	inRig(t, withKeepers(new(keeper)), func(t *testing.T, r *rig) {
		f := func(fields string, service http.HandlerFunc, after time.Duration, want string) {
			t.Helper()
			r.nextKey()
			c := r.send("GET", fields, service)
			r.control.TakeAway(r.slot())
			c.wantEndAfter(t, after)
			c.want(t, want)
		}
		f("", poll, pollSilence, "HTTP/1.1 421")
		f(asksUpgrade, poll, pollSilence, "HTTP/1.1 421")
		f(asksUpgrade, silentSocket, 0, "HTTP/1.1 101")
		f("", eventStream, 0, "HTTP/1.1 200")
	})
}

// TestWriteOutlastsItsSlot, unless a keeper gives the state up at a move.
func TestWriteOutlastsItsSlot(t *testing.T) {
	f := func(options Options, after time.Duration, want string) {
		inRig(t, withKeepers(&keeper{options: options}), func(t *testing.T, r *rig) {
			c := r.send("POST", "", func(w http.ResponseWriter, request *http.Request) {
				select {
				case <-time.After(10 * time.Second):
					respond(w, request)
				case <-request.Context().Done():
					poll(w, request)
				}
			})
			r.control.TakeAway(r.slot())
			c.wantEndAfter(t, after)
			c.want(t, want)
		})
	}
	f(Options{}, 10*time.Second, "done")
	f(Options{EndsAtMove: true}, lastBytesTime, string(api.CodeOutcomeUnknown))
}

// TestStopEndsPolls: a node that stops with its slots gives a silent request more time, because no other node can respond.
func TestStopEndsPolls(t *testing.T) {
	inRig(t, withKeepers(new(keeper)), func(t *testing.T, r *rig) {
		began, c := time.Now(), r.send("GET", "", poll)
		r.stop()
		c.wantEndAfter(t, stopSilence-time.Since(began))
		c.want(t, "HTTP/1.1 503", string(api.CodeDraining))
	})
}

// TestStreamsEndWithTheirState: the service would otherwise go on from a state that was replaced.
func TestStreamsEndWithTheirState(t *testing.T) {
	k := new(keeper)
	inRig(t, withKeepers(k), func(t *testing.T, r *rig) {
		f := func(service http.HandlerFunc, after time.Duration) {
			t.Helper()
			undone := make(chan struct{})
			k.with(func() { k.undone = undone })
			c := r.send("GET", asksUpgrade, service)
			close(undone)
			c.wantEndAfter(t, after)
		}
		f(silentSocket, 0)
		f(eventStream, 0)
		f(stream("Content-Type", "text/plain"), pollSilence)
	})
}

// TestSlowClientHoldsUpNoStop of a key's own service, whether the client does not read or does not send.
func TestSlowClientHoldsUpNoStop(t *testing.T) {
	k := new(keeper)
	inRig(t, withKeepers(k), func(t *testing.T, r *rig) {
		ending := make(chan struct{})
		k.with(func() { k.ending = ending })
		r.dial("GET", "", download)
		r.nextKey()
		uploader := r.send("POST", "Content-Length: 9\r\n", func(w http.ResponseWriter, request *http.Request) {
			_, _ = io.ReadAll(request.Body)
			poll(w, request)
		})
		time.Sleep(time.Minute)
		close(ending)
		uploader.wantEndAfter(t, lastBytesTime)
		uploader.want(t, string(api.CodeOutcomeUnknown))
		if len(k.outcomes) != 2 {
			t.Errorf("%d of 2 requests have ended", len(k.outcomes))
		}
	})
}

// TestRequestOutlastsItsClient: its response may have the state that it has changed.
func TestRequestOutlastsItsClient(t *testing.T) {
	inRig(t, withKeepers(&keeper{options: Options{Outlasts: 3 * time.Second}}), func(t *testing.T, r *rig) {
		began, ended := time.Now(), make(chan time.Time)
		_ = r.send("GET", "", func(w http.ResponseWriter, request *http.Request) {
			poll(w, request)
			ended <- time.Now()
		}).Close()
		if lasted := (<-ended).Sub(began); lasted != 3*time.Second {
			t.Errorf("it has lasted for %v", lasted)
		}
	})
}
