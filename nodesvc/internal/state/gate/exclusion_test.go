package gate

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

const grace = 3 * time.Second

func withGrace(k *keeper) Config { return Config{Keepers: []Keeper{k}, MoveGrace: grace} }

// wantExclusionAfter excludes the present key, which must take some time.
func (r *rig) wantExclusionAfter(want time.Duration) (end func()) {
	r.t.Helper()
	began := time.Now()
	end, err := r.Exclude(r.t.Context(), r.slot(), []byte(r.key))
	check(r.t, err)
	if took := time.Since(began); took < want || took > want+10*trafficInterval {
		r.t.Errorf("the exclusion has taken %v, want %v", took, want)
	}
	return end
}

// respondAfter is a service that works for a time, also without its client.
func respondAfter(work time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(work)
		respond(w, r)
	}
}

// TestExclusionComesAfterTheLastWrites: a deletion or a copy waits for as long as the service may write for the key.
func TestExclusionComesAfterTheLastWrites(t *testing.T) {
	inRig(t, withGrace(new(keeper)), func(t *testing.T, r *rig) {
		f := func(method, fields string, service http.HandlerFunc, want time.Duration) {
			t.Helper()
			c := r.send(method, fields, service)
			r.wantExclusionAfter(want)()
			c.all(t)
		}
		f("POST", "", respondAfter(4*time.Second), 4*time.Second)
		f("GET", asksUpgrade, silentSocket, grace)
		f("GET", "", eventStream, 0)
		f("GET", "", download, downloadTime)

		_ = r.send("POST", "", poll).Close()
		r.wantExclusionAfter(abandonedTime)()
	})
}

// TestExclusionEndsNoWrite, but fails.
func TestExclusionEndsNoWrite(t *testing.T) {
	inRig(t, withKeepers(new(keeper)), func(t *testing.T, r *rig) {
		c := r.send("POST", "", func(w http.ResponseWriter, request *http.Request) {
			time.Sleep(2 * exclusionWaitMax)
			if request.Context().Err() == nil {
				respond(w, request)
			}
		})
		if _, err := r.Exclude(t.Context(), r.slot(), []byte(r.key)); api.CodeOf(err) != api.CodeOwnerTimeout {
			t.Errorf("got %v", err)
		}
		r.send("GET", "", respond).want(t, "done")
		c.want(t, "done")
	})
}

// TestPollIsSentAgainAfterExclusion, and no request of the key reaches the service before.
func TestPollIsSentAgainAfterExclusion(t *testing.T) {
	inRig(t, withKeepers(new(keeper)), func(t *testing.T, r *rig) {
		var requests atomic.Int32
		service := func(w http.ResponseWriter, request *http.Request) {
			if requests.Add(1) == 1 {
				poll(w, request)
				return
			}
			respond(w, request)
		}
		poller := r.send("GET", "", service)
		end := r.wantExclusionAfter(pollSilence)
		writer := r.send("POST", "", service)
		r.nextKey()
		r.send("POST", "", respond).want(t, "done")
		if count := requests.Load(); count != 1 {
			t.Errorf("the service has got %d requests", count)
		}
		end()
		poller.want(t, "done")
		writer.want(t, "done")
	})
}

// TestPauseWaitsOnlyForWrites, and not for long.
func TestPauseWaitsOnlyForWrites(t *testing.T) {
	inRig(t, withKeepers(new(keeper)), func(t *testing.T, r *rig) {
		f := func(method string, work, want time.Duration) {
			t.Helper()
			began, c := time.Now(), r.send(method, "", respondAfter(work))
			r.Pause(r.slot(), []byte(r.key))()
			if took := time.Since(began); took < want || took > want+trafficInterval {
				t.Errorf("beside a %s of %v, the pause has begun after %v", method, work, took)
			}
			c.want(t, "done")
		}
		f("GET", pauseMax/2, 0)
		f("POST", pauseMax/2, pauseMax/2)
		f("POST", 2*pauseMax, pauseMax)
	})
}

// TestStopWaitsForTheLastSave: after a socket has closed, the key's writes have to pause for the grace. They get twice that at most.
func TestStopWaitsForTheLastSave(t *testing.T) {
	f := func(writtenAfter, want time.Duration) {
		k := new(keeper)
		inRig(t, withGrace(k), func(t *testing.T, r *rig) {
			_ = r.send("GET", asksUpgrade, silentSocket).Close()
			synctest.Wait()
			began := time.Now()
			k.with(func() { k.lastWrite, k.settles = began.Add(writtenAfter), 0 })
			r.stop()
			r.Close(context.Background())
			if took := time.Since(began); took != want || k.settles == 0 {
				t.Errorf("with a write after %v, the stop has taken %v and %d replications, want %v", writtenAfter, took, k.settles, want)
			}
		})
	}
	f(-time.Hour, grace)
	f(time.Second, grace+time.Second)
	f(time.Hour, 2*grace)
}
