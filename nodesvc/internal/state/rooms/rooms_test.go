package rooms

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

var (
	_ replication.IdleMover = (*Rooms)(nil)
	_ nodesvc.Checker       = (*Rooms)(nil)
)

func TestRoomsKeepTheirSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(time.Minute, 0)
		enter := func(key string) gate.Visit {
			visit, _ := r.Begin(&gate.Request{Key: []byte(key), Slot: 7})
			return visit
		}
		f := func(slot api.Slot, after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			got := "moves"
			if use, stays := r.InUse(slot, 1000*time.Hour); stays && use.Oldest != nil {
				got = "stays for " + use.Oldest.Key
			} else if stays {
				got = "stays"
			}
			if got != want {
				t.Errorf("slot %d %s, want: %s", slot, got, want)
			}
		}
		f(7, time.Minute-1, "stays") // the service may be older than the sidecar
		f(7, 1, "moves")
		first, second := enter("a/1"), enter("b")
		f(7, 100*time.Hour, "stays for a%2F1")
		f(8, 0, "moves")
		first.Leave(gate.Responded)
		f(7, time.Hour, "stays for b")
		second.Leave(gate.Failed)
		f(7, time.Minute-1, "stays for b")
		enter("c").Leave(gate.Responded)
		f(7, time.Minute-1, "stays for c")
		f(7, 1, "moves")
		if visit, _ := r.Begin(&gate.Request{}); visit != nil {
			t.Error("a request without a key keeps a slot")
		}
	})
}

func TestMoveWaitMax(t *testing.T) {
	r := New(time.Minute, time.Hour)
	_, _ = r.Begin(&gate.Request{Key: []byte("lobby"), Slot: 7})
	if _, stays := r.InUse(7, time.Hour-1); !stays {
		t.Error("the slot moves early")
	}
	if _, stays := r.InUse(7, time.Hour); stays {
		t.Error("the slot stays beyond the limit")
	}
}

func TestRoomsRefuseState(t *testing.T) {
	r := New(time.Minute, 0)
	if err := r.Restore(7, strings.NewReader("")); err != nil {
		t.Error(err)
	}
	if err := r.Restore(7, strings.NewReader("an export")); !errors.Is(err, errNoImport) {
		t.Errorf("got %v, want %v", err, errNoImport)
	}
}
