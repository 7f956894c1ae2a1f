package membership

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestLostPeers(t *testing.T) {
	start := time.Unix(0, 0)
	lost := newLostPeers()
	f := func(after time.Duration, want string) {
		t.Helper()
		if got := fmt.Sprint(lost.recent(start.Add(after))); got != want {
			t.Errorf("after %v: got %s, want %s", after, got, want)
		}
	}
	f(0, "[]")
	lost.add("n2", start)
	lost.add("n3", start.Add(time.Second))
	f(time.Second, "[n3 n2]")
	f(lostPeerTime, "[n3]")
	lost.remove("n3")
	f(lostPeerTime, "[]")
	for i := range 2 * api.LinksLostMax {
		lost.add(api.NodeID(fmt.Sprint("n", i)), start)
	}
	if got := len(lost.recent(start)); got != api.LinksLostMax {
		t.Errorf("%d nodes are listed", got)
	}
}
