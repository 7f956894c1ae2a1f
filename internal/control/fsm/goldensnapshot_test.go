package fsm

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestGoldenSnapshot reads a snapshot that the first version wrote.
func TestGoldenSnapshot(t *testing.T) {
	path := filepath.Join("testdata", "snapshot", "level1.snapshot")
	if *update {
		h := newHistory(t)
		h.must(ringstate.Register{Registration: node("n1", 1)})
		h.must(ringstate.Register{Registration: node("n2", 2)})
		h.spread("n1", "n2")
		h.must(ringstate.Drain{Node: "n2", On: true})
		if err := os.WriteFile(path, encode(t, h.state), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	state, err := DecodeState(bytes.NewReader(raw))
	if err != nil || state.Level != 1 || state.Version().String() != "1-5" || !state.Nodes.Get("n2").Draining {
		t.Fatalf("%+v, %v", state, err)
	}
	if !bytes.Equal(encode(t, state), raw) {
		t.Error("the state is encoded differently than in the file")
	}
	for _, cut := range []int{1, 100, len(raw) - 1} {
		if _, err := DecodeState(bytes.NewReader(raw[:cut])); !errors.Is(err, ErrSnapshot) {
			t.Errorf("cut to %d: %v", cut, err)
		}
	}
}
