package nodehealth

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
)

// TestNodeErrors checks that recent failures are reported, at most NodeErrorsMax nodes, those with most failures first.
func TestNodeErrors(t *testing.T) {
	var list nodeErrors
	now := time.Now()
	f := func(after time.Duration, want string, givenUp ...api.NodeID) {
		t.Helper()
		if got := fmt.Sprint(list.recent(now.Add(after), givenUp)); got != want {
			t.Errorf("after %v: got %s, want %s", after, got, want)
		}
	}
	f(0, "[]")
	for _, stage := range []upstream.FailureStage{upstream.NotConnected, upstream.TimedOut, upstream.TimedOut, upstream.NoResponse, upstream.BadResponse, upstream.ClientFailed} {
		list.record("n1", stage, false, now)
	}
	list.record("n2", upstream.NotConnected, false, now.Add(errorWindowHalf))
	list.record("n3", upstream.ClientFailed, false, now)
	f(errorWindowHalf, "[{n1 1 2 2 false false} {n2 1 0 0 false true} {n4 0 0 0 false true}]", "n2", "n4", "n4")
	f(2*errorWindowHalf, "[{n2 1 0 0 false false}]")
	f(3*errorWindowHalf, "[]")
	if len(list.nodes) != 0 {
		t.Errorf("%d nodes are kept", len(list.nodes))
	}
	for i := range 3 * api.NodeErrorsMax {
		list.record(api.NodeID(fmt.Sprint("n", i)), upstream.BadResponse, false, now)
	}
	if got := list.recent(now, nil); len(got) != api.NodeErrorsMax {
		t.Errorf("%d nodes are reported", len(got))
	}
}
