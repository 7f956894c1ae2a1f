package slotclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
)

// changingRing returns its rings one after another, and then the last one. Each has a letter for each slot: its primary, which is down if the
// letter is a capital, or - for none.
type changingRing []string

func (c *changingRing) Ring(context.Context) (*ring.View, error) {
	table := &ring.Table{Replicas: 1, Nodes: make([]ring.Node, 26)}
	for _, letter := range (*c)[0] {
		index, id := ring.NoNode, strings.ToLower(string(letter))
		if letter != '-' {
			index = ring.NodeIndex(id[0] - 'a')
			table.Nodes[index] = ring.Node{ID: api.NodeID(id), Status: ring.StatusUp}
			if id != string(letter) {
				table.Nodes[index].Status = ring.StatusDown
			}
		}
		table.Owners = append(table.Owners, index)
	}
	if len(*c) > 1 {
		*c = (*c)[1:]
	}
	return &ring.View{Table: table}, nil
}

// respond is a node, whose id says what it does.
func respond(ctx context.Context, b *Batch) error {
	switch b.Node.ID {
	case "f": // fails
		return fmt.Errorf("%w: connection refused", ErrAgain)
	case "h": // hangs
		return pace.Sleep(ctx, time.Hour)
	case "l": // leaves out all its slots, and answers for another node
		b.Done(0)
	case "o": // answers one slot a round
		b.Done(b.Slots[0])
	case "p": // sends parts of an answer without end
		b.Advance()
	case "r": // refuses its first slot, and has lost the others
		b.Fail(errors.New("refused"), b.Slots[0])
		return fmt.Errorf("%w: moving", ErrAgain)
	case "s": // fails slowly
		time.Sleep(1200 * time.Millisecond)
		return fmt.Errorf("%w: timeout", ErrAgain)
	default:
		b.Done(b.Slots...)
	}
	return nil
}

// TestAskPrimaries: a cluster has four slots. Rounds are half a second apart, and the context ends after 2.2 s.
func TestAskPrimaries(t *testing.T) {
	f := func(name string, rings changingRing, patience time.Duration, wantAsked, wantMissing string, wantTime time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2200*time.Millisecond)
			defer cancel()
			view, _ := rings.Ring(ctx)
			var (
				mu                     sync.Mutex
				round, asked, reported []string
				answered               int
			)
			begun, rounds := time.Now(), Rounds{Slots: []api.Slot{0, 1, 2, 3}, Patience: patience, Progress: func(count int) {
				slices.Sort(round)
				asked, round, answered = append(asked, strings.Join(round, " ")), nil, count
			}}
			missing := New(Config{Cluster: &rings}, view).AskPrimaries(ctx, rounds, func(b *Batch) error {
				mu.Lock()
				round = append(round, fmt.Sprintf("%s%v", b.Node.ID, b.Slots))
				mu.Unlock()
				return respond(ctx, b)
			})
			for _, m := range missing {
				reported, answered = append(reported, fmt.Sprintf("%s%v %s", m.Node, m.Slots, Reason(m.Err))), answered+len(m.Slots)
			}
			if strings.Join(asked, "; ") != wantAsked || strings.Join(reported, "; ") != wantMissing || time.Since(begun) != wantTime || answered != 4 {
				t.Errorf("%s: asked %q, missing %q, after %s; %d slots are accounted for", name, asked, reported, time.Since(begun), answered)
			}
		})
	}
	const half = 500 * time.Millisecond
	f("all answer", changingRing{"abab"}, time.Hour, "a[0 2] b[1 3]", "", 0)
	f("slots move", changingRing{"alal", "abaa"}, time.Hour, "a[0 2] l[1 3]; a[3] b[1]", "", half)
	f("a failover", changingRing{"afaf", "aFaF", "abab"}, time.Hour, "a[0 2] f[1 3]; ; b[1 3]", "", 2*half)
	f("a node keeps failing", changingRing{"aaaf"}, time.Second, "a[0 1 2] f[3]; f[3]; f[3]", "f[3] connection refused", 2*half)
	f("a node refuses a slot", changingRing{"arrr", "aaaa"}, time.Hour, "a[0] r[1 2 3]; a[2 3]", "r[1] refused", half)
	f("a node never answers", changingRing{"ahah"}, half, "a[0 2] h[1 3]", "h[1 3] context deadline exceeded", 2200*time.Millisecond)
	f("no patience", changingRing{"-B-l", "aaaa"}, 0, "l[3]", "[0 2] no node serves the slot; b[1] the node is down; l[3] the node does not serve the slot now", 0)
	f("answers renew the patience", changingRing{"oooo"}, half, "o[0 1 2 3]; o[1 2 3]; o[2 3]; o[3]", "", 3*half)
	f("so do parts", changingRing{"aaap"}, half, "a[0 1 2] p[3]; p[3]; p[3]; p[3]; p[3]", "p[3] the node does not serve the slot now", 2200*time.Millisecond)
	f("patience begins after the first round", changingRing{"ssss", "aaaa"}, half, "s[0 1 2 3]; a[0 1 2 3]", "", 1700*time.Millisecond)
}

// TestNodesAtOnce: each of 100 nodes takes a second. Those that an interruption leaves unasked are missing.
func TestNodesAtOnce(t *testing.T) {
	f := func(allAtOnce bool, wantMissing int) {
		synctest.Test(t, func(t *testing.T) {
			table, rounds := &ring.Table{Replicas: 1}, Rounds{AllAtOnce: allAtOnce}
			for i := range 100 {
				table.Nodes, table.Owners = append(table.Nodes, ring.Node{ID: api.NodeID(fmt.Sprint("n", i))}), append(table.Owners, ring.NodeIndex(i))
				rounds.Slots = append(rounds.Slots, api.Slot(i))
			}
			ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
			defer cancel()
			missing := New(Config{}, &ring.View{Table: table}).AskPrimaries(ctx, rounds, func(b *Batch) error {
				time.Sleep(time.Second)
				b.Done(b.Slots...)
				return nil
			})
			if len(missing) != wantMissing || wantMissing > 0 && !errors.Is(missing[0].Err, context.DeadlineExceeded) {
				t.Errorf("all at once %t: %d nodes are missing: %v", allAtOnce, len(missing), missing)
			}
		})
	}
	f(false, 100-2*nodesAtOnce)
	f(true, 0)
}

func TestPrimaryThatIsDown(t *testing.T) {
	for _, evenIfDown := range []bool{false, true} {
		view, _ := (&changingRing{"A"}).Ring(t.Context())
		rounds := Rounds{Slots: []api.Slot{0}, EvenIfDown: evenIfDown}
		missing := New(Config{}, view).AskPrimaries(t.Context(), rounds, func(b *Batch) error { return respond(t.Context(), b) })
		if isAnswered := len(missing) == 0; isAnswered != evenIfDown {
			t.Errorf("even if down %t: missing %v", evenIfDown, missing)
		}
	}
}
