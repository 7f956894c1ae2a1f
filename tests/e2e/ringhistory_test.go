//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// notedKeys is how many keys the clients of TestHistoryAgreesWithClients use. The hash key is random, so each node is the primary of some only
// if there are enough.
const notedKeys = 48

// nodeNote says which node has answered a request.
type nodeNote struct {
	key            []byte
	node           api.NodeID
	sent, received time.Time
}

func notedKey(i int) []byte { return fmt.Append(nil, "key", i%notedKeys) }

// noteNodes reads and writes keys until the returned function is called, which returns what the clients have noted.
func noteNodes(t *testing.T, c *cluster.Cluster) (stop func() []nodeNote) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	notes := make([][]nodeNote, 2)
	for client, method := range []string{http.MethodPut, http.MethodGet} {
		clients.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				note := nodeNote{key: notedKey(i), sent: time.Now()}
				got, err := try(ctx, method, kvURL(c.ProxyAddrs[0], note.key), nil, api.HeaderShow, "node")
				if err == nil && got.status < 300 {
					note.node, note.received = api.NodeID(got.header.Get(api.HeaderNode)), time.Now()
					notes[client] = append(notes[client], note)
				}
				pause(5 * time.Millisecond)
			}
		})
	}
	stop = func() []nodeNote {
		cancel()
		clients.Wait()
		return slices.Concat(notes...)
	}
	t.Cleanup(func() { stop() })
	return stop
}

// TestHistoryAgreesWithClients: through a kill, a restart and a drain, the history names the node that has answered each request, and a
// cause for each move. It stays the same with a new leader, on a replaced member, and in a new cluster.
func TestHistoryAgreesWithClients(t *testing.T) {
	t.Parallel()
	options := managedOptions(2, 3, 256)
	options.Members = 3
	c := cluster.Start(t, options)
	c.Settle()
	stop := noteNodes(t, c)
	killRestartAndDrain(t, c)
	notes := stop()
	checkNotes(t, c, notes)
	checkCauses(t, c)
	checkChangesAddUp(t, c)

	blamed := blameAll(t, c)
	leader := c.Leader()
	c.Members[leader].Kill()
	if err := os.RemoveAll(c.MemberDir(leader)); err != nil {
		t.Fatal(err)
	}
	replaceByItself(t, c, leader)
	c.Await("the new member to have the history", func(context.Context) bool {
		return isSuffixOfEach(blamed, blameAll(t, c, "--control", c.APIs[leader], "--consistency", "stale"))
	})

	file := filepath.Join(t.TempDir(), "stead.snapshot")
	stead(t, c, "snapshot", "save", file)
	fresh := cluster.Start(t, cluster.Options{Members: 1})
	stead(t, fresh, "snapshot", "restore", file, "--yes")
	if restored := blameAll(t, fresh); !isSuffixOfEach(blamed, restored) {
		t.Errorf("the new cluster has the moves\n%v\nand not\n%v", restored, blamed)
	}
	note := notes[0]
	steadPrints(t, fresh, true, fmt.Sprint(" ", note.node, " at "), "ring", "locate", string(note.key), "--at", note.received.Format(time.RFC3339Nano))
}

// killRestartAndDrain leaves clients some time after each step.
func killRestartAndDrain(t *testing.T, c *cluster.Cluster) {
	const while = 300 * time.Millisecond
	for i, stop := range []func(){c.Nodes[0].Kill, c.Nodes[1].Stop} {
		pause(while)
		stop()
		awaitMoved(t, c, api.NodeID(c.Nodes[i].Name), func(slots int) bool { return slots == 0 })
		pause(while)
		c.Nodes[i].Start()
		c.Settle()
	}
	pause(while)
	stead(t, c, "nodes", "drain", "n3", "--actor", "ann")
	c.Settle()
	pause(while)
}

// checkNotes requires that the node of each note was the primary at some time during its request.
func checkNotes(t *testing.T, c *cluster.Cluster, notes []nodeNote) {
	t.Helper()
	duringMoves := 0
	for _, note := range notes {
		at := api.PointAt(note.sent.Add(-time.Millisecond)) // the history cuts its times to milliseconds
		for {
			then, err := c.Client.LocateAt(t.Context(), note.key, at)
			if err != nil {
				t.Fatal(err)
			}
			if len(then.Replicas) > 0 && then.Replicas[0].ID == note.node {
				break
			}
			next := then.Past.Until
			if next == nil || next.Time.After(note.received) {
				t.Fatalf("%s has answered for %s from %v to %v, but the history says %+v", note.node, note.key, note.sent, note.received, then.Replicas)
			}
			at = api.RingPoint(next.Version.String())
			duringMoves++
		}
	}
	t.Logf("%d requests agree with the history; %d moves happened during a request", len(notes), duringMoves)
	if len(notes) < 100 {
		t.Error("too few requests for a meaningful test")
	}
}

// checkCauses requires a cause for each move of the keys, and the causes that the test has brought about.
func checkCauses(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	causes := make(map[string]bool)
	for _, moves := range blameAll(t, c) {
		for _, move := range moves {
			if move.Change == 0 || move.Cause == "" || move.Actor == "" {
				t.Errorf("the move %+v has no cause", move)
			}
			causes[move.Cause] = true
			if move.Kind == "drain" && move.Actor != "ann" {
				t.Errorf("the drain is by %s", move.Actor)
			}
		}
	}
	for _, want := range []string{"expire n1", "return n1", "return n2", "drain n3"} {
		if !causes[want] {
			t.Errorf("no move has the cause %q; there are: %v", want, causes)
		}
	}
}

// checkChangesAddUp applies what each change has done, in their order.
func checkChangesAddUp(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	now := steadCode[api.RingPrimaries](t, c, 0, "ring", "show", "--at", "now")
	sum := make([]api.NodeID, len(now.Primaries))
	for _, change := range slices.Backward(steadCode[api.ChangeList](t, c, 0, "ring", "history", "--no-data", "--limit", "1000").Changes) {
		diff, err := c.Client.DiffChange(t.Context(), change.ID)
		if err != nil {
			t.Fatal(err)
		}
		for _, slot := range diff.Slots {
			sum[slot.Slot] = append(slot.After.Replicas, "")[0]
		}
	}
	for slot, primary := range now.Primaries {
		if want := now.Nodes[primary].ID; sum[slot] != want {
			t.Fatalf("the changes give slot %d to %q, and the ring to %s", slot, sum[slot], want)
		}
	}
}

// blameAll returns the moves of each noted key.
func blameAll(t *testing.T, c *cluster.Cluster, flags ...string) (moves [][]api.KeyMove) {
	t.Helper()
	for i := range notedKeys {
		list := steadCode[api.KeyMoveList](t, c, 0, append([]string{"ring", "blame", string(notedKey(i))}, flags...)...)
		moves = append(moves, list.Moves)
	}
	return moves
}

// isSuffixOfEach reports whether each key still has its earlier moves, after any newer ones.
func isSuffixOfEach(earlier, later [][]api.KeyMove) bool {
	return slices.EqualFunc(earlier, later, func(was, is []api.KeyMove) bool {
		return len(is) >= len(was) && slices.Equal(was, is[len(is)-len(was):])
	})
}

// TestQuestionsBeyondTheHistory: no question that the history cannot answer gets the present.
func TestQuestionsBeyondTheHistory(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1})
	c.Static("n1", "127.0.0.1:2001")
	for command, want := range map[string]string{
		"ring locate acme --at 7d":                      "is before the history, which begins with version 1-1 at 20",
		"ring locate acme --at 2999-01-01T00:00:00Z":    "is in the future; the history reaches from 20",
		"ring show --at 2999-01-01T00:00:00+01:00":      "is in the future; the history reaches from 20",
		"ring show --at c99":                            "there is no change 99",
		"ring show --at 99":                             "there is no version 99",
		"ring show --at Tuesday":                        "--at: cannot use the time",
		"ring show --at=":                               "--at: cannot use the time",
		"ring history --since 2999-01-01T00:00:00Z":     "is in the future; the history reaches from 20",
		"ring history --until 7d":                       "is before the history, which has such changes from 20",
		"ring history --since 1h --until 2h":            "earlier than since",
		"ring history --kind drian":                     "is no kind of change; these are: archive, ",
		"ring history --until 0001-01-01T00:00:00Z":     "before 1970",
		"ring history --node=":                          "--node is empty",
		"ring diff 7d":                                  "is before the history",
		"ring history --versions --node n1":             "filters are for changes",
		"ring locate --file - --at c1":                  "--at is for one KEY",
		"ring blame " + strings.Repeat("k", 1025):       "1024",
		"ring history --by " + strings.Repeat("a", 257): "at most 256 bytes",
	} {
		steadPrints(t, c, false, want, strings.Fields(command)...)
	}
	steadPrints(t, c, true, "register n1", "ring", "history", "--node", "n1", "--kind", "register,drain", "--since", "7d", "--until", "2999-01-01T00:00:00Z")
}

// TestSignUpsHideNothingFromTheDoctor: the doctor reads only the newest changes, so it must ask for those of the ring.
func TestSignUpsHideNothingFromTheDoctor(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 1})
	c.Nodes[0].Kill()
	stead(t, c, "nodes", "remove", "n1", "--force")
	for range 150 {
		if _, err := c.Client.RecordDataChange(t.Context(), api.DataChange{Cause: "keys create"}); err != nil {
			t.Fatal(err)
		}
	}
	if output, _ := steadTry(t, c, "doctor"); !strings.Contains(output, "state was lost in the last 24 hours: change") {
		t.Errorf("the doctor says:\n%s", output)
	}
}
