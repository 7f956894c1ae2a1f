package duo_test

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/duo"
	"github.com/stead-io/stead/tests/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// forgetful counts the visits of each slot twice, and leaves one count out of its snapshots.
type forgetful struct {
	mu           sync.Mutex
	kept, forgot map[api.Slot]int
}

func open(*nodesvc.Config) (*forgetful, error) {
	return &forgetful{kept: map[api.Slot]int{}, forgot: map[api.Slot]int{}}, nil
}

func (f *forgetful) Apply(slot api.Slot, _ []byte) (any, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kept[slot]++
	f.forgot[slot]++
	return fmt.Sprint(f.kept[slot], f.forgot[slot]), nil
}

func (f *forgetful) Snapshot(slot api.Slot, w io.Writer) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, err := fmt.Fprint(w, f.kept[slot])
	return err
}

func (f *forgetful) Restore(slot api.Slot, r io.Reader) error {
	var count int
	_, err := fmt.Fscan(r, &count)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kept[slot], f.forgot[slot] = count, 0
	return err
}

func (f *forgetful) Drop(slot api.Slot) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.kept, slot)
	delete(f.forgot, slot)
	return nil
}

// TestMoveShowsWhatSnapshotLacks: each move, there and back, carries the state as a snapshot.
func TestMoveShowsWhatSnapshotLacks(t *testing.T) {
	c := duo.Start(t, "path:/{key}", open, func(node *nodesvc.Node, _ *forgetful) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			key := nodesvc.KeyOf(r.Context())
			counts, err := node.Update(r.Context(), key, func() ([]byte, error) { return key, nil })
			if err != nil {
				nodesvc.WriteError(w, r, err)
				return
			}
			fmt.Fprint(w, counts, " on ", node.ID())
		})
	})
	var last string
	f := func(want string, hasMoved bool) {
		t.Helper()
		status, body := c.Send("POST", "/ann", "")
		var kept, forgot, node string
		_, _ = fmt.Sscanf(body, "%s %s on %s", &kept, &forgot, &node)
		if status != http.StatusOK || kept+" "+forgot != want || (node != last) != hasMoved {
			t.Errorf("got %d %q after a response of %q; want %q, moved %v", status, body, last, want, hasMoved)
		}
		last = node
	}
	f("1 1", true)
	f("2 2", false)
	c.Move("ann")
	f("3 1", true)
	f("4 2", false)
	c.Move("ann")
	f("5 1", true)
}

// TestAlarmsRing: a service can test its alarms.
func TestAlarmsRing(t *testing.T) {
	var hasRung atomic.Bool
	c := duo.Start(t, "path:/{key}/", open, func(node *nodesvc.Node, _ *forgetful) http.Handler {
		mux := http.NewServeMux()
		mux.HandleFunc("/ann/ring", func(http.ResponseWriter, *http.Request) { hasRung.Store(true) })
		mux.HandleFunc("/ann/set", func(w http.ResponseWriter, r *http.Request) {
			if err := node.Schedule(r.Context(), nodesvc.KeyOf(r.Context()), api.Alarm{Name: "bell", Path: "/ann/ring", In: 0.5}); err != nil {
				nodesvc.WriteError(w, r, err)
			}
		})
		return mux
	})
	if status, body := c.Send("POST", "/ann/set", ""); status != http.StatusOK {
		t.Fatal(status, body)
	}
	c.Move("ann")
	wait.For(t, "the alarm", hasRung.Load)
}
