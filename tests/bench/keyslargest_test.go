//go:build bench && linux

package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"iter"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	largestKeys   = flag.Int("largest-keys", 1_000_000, "number of keys among which the ten largest are found")
	largestSQLite = flag.Bool("largest-sqlite", false, "the keys have SQLite databases instead of state in memory; this needs 12 kB of disk for each")
)

const (
	largestRounds   = 5
	largestPageSize = 512
	restoresAtOnce  = 16
)

// measureLargestKeys measures stead keys on two sidecars with two replicas. It fills them by restoring slots that it has generated, in
// which each key has the time of its last write. The last ten keys are the largest.
func measureLargestKeys(t *testing.T) {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, State: api.StateManaged, Replicas: 2, ControlArgs: []string{"--plan-delay", "1s"}})
	template, _ := tenantTemplate(t)
	var nodes []*cluster.Process
	for _, id := range []string{"n1", "n2"} {
		upstream, dir, state := cluster.FreeAddress(t), t.TempDir(), []string{"--memory-state"}
		if *largestSQLite {
			state = []string{"--sqlite", filepath.Join(dir, "{key}.db")}
		}
		args := append([]string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
			"--health", "", "--upstream", upstream}, state...)
		nodes = append(nodes, c.RunNode(t, id, cluster.Binary(t), append(append(args, "--"), tenantsCommand(t, template)(upstream, dir)...)...))
	}
	c.Settle()
	restoreGeneratedKeys(t, c)
	for before := int64(-1 << 20); workOf(t, nodes...).written-before >= 1<<20; time.Sleep(2 * time.Second) { // until the stores are quiet
		before = workOf(t, nodes...).written
	}

	var table figures
	table.add("stead keys", "first, ms", "median, ms", "CPU of the nodes, ms")
	measure := func(rounds int, args ...string) (page api.KeyPage) {
		var times []time.Duration
		before := workOf(t, nodes...)
		for range rounds {
			command, begun := exec.Command(cluster.Binary(t), append([]string{"keys", "-o", "json"}, args...)...), time.Now()
			command.Env, command.Stderr = append(os.Environ(), c.Environment()...), os.Stderr
			output, err := command.Output()
			if times = append(times, time.Since(begun)); err != nil || json.Unmarshal(output, &page) != nil || page.Total.Keys != int64(*largestKeys) {
				t.Fatalf("stead keys %v: %v: %s", args, err, api.Truncate(string(output)))
			}
		}
		table.add(args, milliseconds(times[0]), milliseconds(quantile(times, 0.5)), milliseconds((workOf(t, nodes...).cpu-before.cpu)/time.Duration(rounds)))
		return page
	}
	for i, key := range measure(largestRounds, "--limit", "10").Keys {
		if want := tenantKey(*largestKeys - i); key.Key != want || key.Written.IsZero() {
			t.Errorf("place %d has %+v, not %s", i+1, key, want)
		}
	}
	measure(largestRounds, "--limit", "10", "--sort", "written")
	measure(largestRounds, "--limit", "10", "--sort", "requests")
	if all := measure(1); len(all.Keys) != *largestKeys {
		t.Errorf("the whole list has %d keys", len(all.Keys))
	}
	table.print(fmt.Sprintf("%d keys, SQLite: %t; two nodes, two replicas", *largestKeys, *largestSQLite))
}

func restoreGeneratedKeys(t *testing.T, c *cluster.Cluster) {
	view, err := c.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	restoring := make(chan struct{}, restoresAtOnce)
	for slot, state := range generateSlots(t, view) {
		restoring <- struct{}{}
		go func() {
			defer func() { <-restoring }()
			if err := restoreSlot(t.Context(), view, slot, state); err != nil {
				t.Errorf("slot %d: %v", slot, err)
			}
		}()
	}
	for range restoresAtOnce {
		restoring <- struct{}{}
	}
	if t.Failed() {
		t.FailNow()
	}
}

// generateSlots yields the state of each slot. A command writes them, because their format is internal to nodesvc.
func generateSlots(t *testing.T, view *ring.View) iter.Seq2[api.Slot, []byte] {
	return func(yield func(api.Slot, []byte) bool) {
		command := exec.CommandContext(t.Context(), "go", "run", "-tags", "bench", "./nodesvc/internal/state/keystate/genslots")
		command.Dir, command.Stdin, command.Stderr = cluster.Root(t), bytes.NewReader(slotsToGenerate(t, view)), os.Stderr
		output, err := command.StdoutPipe()
		if err == nil {
			err = command.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _, _ = output.Close(), command.Wait() }() // if the command fails, a state is missing
		states := json.NewDecoder(output)
		for slot := range view.Table.Bits.Slots() {
			var state []byte
			if err := states.Decode(&state); err != nil {
				t.Errorf("cannot generate slot %d: %v", slot, err)
				return
			}
			if !yield(api.Slot(slot), state) {
				return
			}
		}
	}
}

// slotsToGenerate returns the request for genslots.
func slotsToGenerate(t *testing.T, view *ring.View) []byte {
	type key struct {
		Key   string
		Extra int
	}
	slots := make([][]key, view.Table.Bits.Slots())
	for number := 1; number <= *largestKeys; number++ {
		slot := view.Slot([]byte(tenantKey(number)))
		slots[slot] = append(slots[slot], key{tenantKey(number), max(0, number-(*largestKeys-10)) * largestPageSize})
	}
	request := map[string]any{"Slots": slots, "PageSize": largestPageSize}
	if *largestSQLite {
		request["Database"] = smallestDatabase(t)
	}
	encoded, err := json.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func smallestDatabase(t *testing.T) []byte {
	path := filepath.Join(t.TempDir(), "smallest.db")
	if err := runSQL(path, "rwc", fmt.Sprintf("PRAGMA page_size = %d; CREATE TABLE note (text)", largestPageSize)); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func restoreSlot(ctx context.Context, view *ring.View, slot api.Slot, state []byte) error {
	node, _ := view.Table.Node(view.Table.Primary(slot))
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, fmt.Sprintf("http://%s/.stead/slots/%d/state", node.Address, slot), bytes.NewReader(state))
	if err != nil {
		return err
	}
	request.Header.Set(api.HeaderActor, "bench")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		return fmt.Errorf("node %s responded with %s", node.ID, response.Status)
	}
	return nil
}
