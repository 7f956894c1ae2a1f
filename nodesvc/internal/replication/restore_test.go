package replication

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// A restore whose input fails changes nothing. Every replica discards the pieces that it was sent: as long as it has some, the
// slot cannot be copied.
func TestFailedRestoreIsDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1 := nodes[0]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		broken := io.MultiReader(bytes.NewReader(make([]byte, 2*pieceSize)), iotest.ErrReader(errors.New("broken")))
		if err := n1.Restore(t.Context(), 7, broken, true); err == nil {
			t.Fatal("an incomplete state was restored")
		}
		n1.get(t, 7, "a", "1")
		for _, n := range nodes {
			a := n.slots.get(7).applier
			wait.For(t, string(n.self.Node)+" to discard the pieces", func() bool {
				a.mu.Lock()
				defer a.mu.Unlock()
				return a.partial == nil && a.applied >= 3
			})
		}
	})
}

// A slot refuses a restore while another is in progress: their pieces would be mistaken for one state.
func TestOneRestoreAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		n1 := startNodes(tc, 1)[0]
		tc.want(7, "n1")
		n1.put(t, 7, "a", "1")
		state, w := io.Pipe()
		ended := make(chan error)
		go func() { ended <- n1.Restore(t.Context(), 7, state, true) }()
		if _, err := w.Write([]byte("a=2\n")); err != nil {
			t.Fatal(err)
		}
		if err := n1.Restore(t.Context(), 7, bytes.NewReader(nil), true); api.CodeOf(err) != api.CodeConflict {
			t.Errorf("a second restore returned %v, want %s", err, api.CodeConflict)
		}
		_ = w.Close()
		<-ended
	})
}
