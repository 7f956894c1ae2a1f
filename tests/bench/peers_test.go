//go:build bench && linux

package bench

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

var (
	peersRounds  = flag.Int("peers-rounds", 25, "rounds; each measures every system")
	peersTime    = flag.Duration("peers-time", 400*time.Millisecond, "duration of each measurement")
	peersClients = flag.String("peers-clients", "1,64", "numbers of clients, separated by commas")
	peersIdle    = flag.Duration("peers-idle", 10*time.Second, "how long the idle systems are measured")
	peersBeside  = flag.String("peers-beside", cluster.LastRelease, "other builds of stead to measure, as commits or paths, separated by commas")
	peersOnly    = flag.String("peers-only", "", "measure only these, separated by commas: key-value, sql, or names of the last line")
)

const peersClientsMax = 256

// summaryNames are the ratios of the last line.
var summaryNames = []string{"kv-write", "kv-direct", "kv-read", "sql-insert", "sql-select", "idle"}

// system is a running cluster of Stead or of a peer.
type system struct {
	name      string
	processes []*cluster.Process
	metrics   []string // addresses with the metrics of the peer's or Stead's processes that requests pass
	// operations get the number of a key or tenant, and check the response. They are in the order of their workload's.
	operations []func(number int) error
}

// workload is what the systems of one table are compared with.
type workload struct {
	name, title string
	keys        int
	operations  []string // the first one writes
	stead       func(t *testing.T, binary string) system
	peer        func(t *testing.T) (system, error) // the error is an errMissing
}

// TestPeers measures the replicated path beside what users would pick instead. All systems of a table run at once, on the machine of the
// load, and get many short turns in a changing order. Each client sends a request when it has the response to the one before, with the
// usual Go library. A ratio is the median of the ratios in each round, with its 95 % interval. CPU is that of all the system's processes.
// The last line has today's build beside the peers, with the last number of clients; 0 is what was not measured.
func TestPeers(t *testing.T) {
	summary := make(map[string]float64)
	for _, w := range []workload{keyValueWorkload, sqlWorkload} {
		hasIdle := w.name == keyValueWorkload.name && w.isAsked("idle")
		if !hasIdle && !slices.ContainsFunc(w.operations, w.isAsked) {
			continue
		}
		t.Run(w.name, func(t *testing.T) {
			all, hasPeer := w.start(t)
			ratios := make(map[string]float64)
			if hasIdle {
				ratios["idle"] = w.compareIdle(t, all)
			}
			if w.compare(t, all, ratios); hasPeer {
				maps.Copy(summary, ratios)
			}
		})
	}
	fmt.Print("ratios:")
	for _, name := range summaryNames {
		fmt.Printf(" %s %.2f", name, summary[name])
	}
	fmt.Println()
}

func (w workload) isAsked(operation string) bool {
	only := commaList(*peersOnly)
	return len(only) == 0 || slices.Contains(only, w.name) || slices.Contains(only, operation)
}

// start runs today's build, the other builds and the peer, in this order, and writes every key once.
func (w workload) start(t *testing.T) (all []system, hasPeer bool) {
	for _, build := range append([]string{"stead"}, commaList(*peersBeside)...) {
		s := w.stead(t, binaryOfBuild(t, build))
		s.name = build
		all = append(all, s)
	}
	peer, err := w.peer(t)
	if hasPeer = err == nil; hasPeer {
		all = append(all, peer)
	} else {
		fmt.Fprintf(os.Stderr, "skipped: %v\n", err)
	}
	for _, s := range all {
		fmt.Printf("%s: writing %d keys to %s\n", w.name, w.keys, s.name)
		inParallel(t, 16, func(client int) (err error) {
			for number := client; number < w.keys && err == nil; number += 16 {
				err = s.operations[0](number)
			}
			return err
		})
	}
	return all, hasPeer
}

// binaryOfBuild returns the path of a build, which is "stead" for today's, a commit, or a path.
func binaryOfBuild(t *testing.T, build string) string {
	switch {
	case build == "stead":
		return cluster.Binary(t)
	case strings.Contains(build, "/"):
		return build
	}
	return cluster.BinaryOf(t, build)
}

func commaList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

// inParallel ends the test if a client fails.
func inParallel(t *testing.T, clients int, run func(client int) error) {
	t.Helper()
	var all sync.WaitGroup
	failures := make([]error, clients)
	for client := range clients {
		all.Go(func() { failures[client] = run(client) })
	}
	all.Wait()
	if err := errors.Join(failures...); err != nil {
		t.Fatal(err)
	}
}

// compareIdle returns the CPU time of the first system, divided by that of the last.
func (w workload) compareIdle(t *testing.T, all []system) float64 {
	time.Sleep(*peersIdle / 2) // for what follows the writes
	used := make([]time.Duration, len(all))
	for i, s := range all {
		used[i] = s.cpu(t)
	}
	time.Sleep(*peersIdle)
	var table figures
	table.add("system", "CPU, % of a core")
	for i, s := range all {
		used[i] = s.cpu(t) - used[i]
		table.add(s.name, fmt.Sprintf("%.1f", 100*used[i].Seconds()/peersIdle.Seconds()))
	}
	table.print(fmt.Sprintf("%s: idle for %v", w.name, *peersIdle))
	return used[0].Seconds() / used[len(all)-1].Seconds()
}

// turns are the measurements of one system with one load, by round.
type turns struct{ rate, p50, p99, cpu []float64 }

// compare adds the rate of the first system, divided by that of the last, to ratios.
func (w workload) compare(t *testing.T, all []system, ratios map[string]float64) {
	var table figures
	table.add("operation", "clients", "system", "per second", "p50 ms", "p99 ms", "CPU µs", "calls", "switches", "allocations",
		"stead's rate / this", "stead's CPU / this")
	for operation, name := range w.operations {
		for _, text := range commaList(*peersClients) {
			clients, err := strconv.Atoi(text)
			if err != nil || clients < 1 || clients > peersClientsMax {
				t.Fatalf("-peers-clients: %q is not a number from 1 to %d", text, peersClientsMax)
			} else if !w.isAsked(name) {
				continue
			}
			fmt.Printf("%s, %d clients\n", name, clients)
			results := w.inTurns(t, all, operation, clients)
			for i, s := range all {
				own, counted := results[i], s.count(t, func() int { return len(w.load(t, s.operations[operation], clients, 2**peersTime)) })
				row := []any{name, clients, s.name, int(median(own.rate)), fmt.Sprintf("%.2f", median(own.p50)), fmt.Sprintf("%.1f", median(own.p99)),
					int(median(own.cpu)), counted.calls, counted.switches, counted.allocations}
				if i > 0 {
					row = append(row, describeRatio(results[0].rate, own.rate), describeRatio(results[0].cpu, own.cpu))
				}
				table.add(row...)
			}
			ratios[name] = medianRatio(results[0].rate, results[len(all)-1].rate)
		}
	}
	table.print(fmt.Sprintf("%s; medians of %d rounds of %v; CPU and counts are for each request", w.title, *peersRounds, *peersTime))
}

// describeRatio returns the median of the rounds' ratios, and the two ratios between which the true median is with 95 %.
func describeRatio(ours, theirs []float64) string {
	ratios := make([]float64, len(ours))
	for i := range ours {
		ratios[i] = ours[i] / theirs[i]
	}
	slices.Sort(ratios)
	n := float64(len(ratios))
	outside := max(0, int(math.Round(n/2-0.98*math.Sqrt(n)))-1)
	return fmt.Sprintf("%.2f (%.2f to %.2f)", median(ratios), ratios[outside], ratios[len(ratios)-1-outside])
}

func (w workload) inTurns(t *testing.T, all []system, operation, clients int) []turns {
	results := make([]turns, len(all))
	for round := range *peersRounds {
		for _, i := range rand.New(rand.NewPCG(1, uint64(round))).Perm(len(all)) { // so that none always follows the same one
			s, r := all[i], &results[i]
			w.load(t, s.operations[operation], clients, *peersTime/4) // opens connections, and lets the system before finish its work
			cpu, began := s.cpu(t), time.Now()
			times := w.load(t, s.operations[operation], clients, *peersTime)
			count := float64(len(times))
			r.rate = append(r.rate, count/time.Since(began).Seconds())
			r.cpu = append(r.cpu, float64((s.cpu(t)-cpu).Microseconds())/count)
			r.p50, r.p99 = append(r.p50, 1000*quantile(times, 0.5).Seconds()), append(r.p99, 1000*quantile(times, 0.99).Seconds())
		}
	}
	return results
}

// load returns how long each operation took.
func (w workload) load(t *testing.T, do func(int) error, clients int, duration time.Duration) []time.Duration {
	times, end := make([][]time.Duration, clients), time.Now().Add(duration)
	inParallel(t, clients, func(client int) error {
		for began := time.Now(); began.Before(end); began = time.Now() {
			if err := do(rand.IntN(w.keys)); err != nil {
				return err
			}
			times[client] = append(times[client], time.Since(began))
		}
		return nil
	})
	return slices.Concat(times...)
}
