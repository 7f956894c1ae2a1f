//go:build bench && linux

package bench

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

var (
	besidePrograms   = flag.String("beside-programs", "pocketbase,dokuwiki", "programs, separated by commas")
	besideTenants    = flag.String("beside-tenants", "1,50", "numbers of tenants, separated by commas")
	besideOperations = flag.String("beside-operations", "read,write", "kinds of requests, separated by commas")
	besideClients    = flag.String("beside-clients", "1,16", "numbers of clients, separated by commas")
	besideRelease    = flag.String("beside-release", cluster.LastRelease, "the build to compare with, as a commit or a path; empty: none")
	besideRounds     = flag.Int("beside-rounds", 6, "rounds; in each, every system has a turn")
	besideTime       = flag.Duration("beside-time", 400*time.Millisecond, "duration of each turn")
)

const (
	besideRest           = 4 * time.Second // for what follows the start; PocketBase saves its log after 3 s
	besideIdleFor        = 2 * time.Second // of each measurement of the idle systems
	besideIdleRounds     = 3
	besideAftermath      = 1200 * time.Millisecond // after the last turn: the archive and Litestream copy once a second
	besideCountingRounds = 2
)

// besideOperationNames are in the order of a system's operations.
var besideOperationNames = []string{"read", "write"}

// TestBesideNginx measures what a request costs a real program behind Stead, and behind nginx without any replication. A program with SQLite
// also runs behind nginx with Litestream, which copies to a directory after the response. Stead has a member, a proxy, two sidecars with two
// replicas, and an archive in a directory. No system has TLS.
//
// All systems run at once, and get short turns in a changing order. Each client sends a request to a random tenant when it has the response
// to the one before. A system's costs are those of all its processes, with the programs, from the first turn until after the last. So they
// include work that follows a response. What the idle system uses in that time is taken off. Counting syncs slows a system, so that has
// rounds of its own. It needs `perf stat`.
func TestBesideNginx(t *testing.T) {
	var ratios figures
	ratios.add("program", "tenants", "request", "clients",
		"CPU / nginx", "release", "p50 / nginx", "release", "CPU / Litestream", "release", "p50 / Litestream", "release")
	for _, name := range commaList(*besidePrograms) {
		prepare, isKnown := besidePreparations[name]
		if !isKnown {
			t.Fatalf("-beside-programs: there is no program %q", name)
		}
		t.Run(name, func(t *testing.T) {
			program := prepare(t)
			for _, tenants := range countList(t, *besideTenants) {
				t.Run(fmt.Sprint(tenants), func(t *testing.T) {
					run := besideRun{t: t, program: name, tenants: tenants, systems: program.startAll(t, tenants)}
					run.compare(&ratios)
				})
			}
		})
	}
	ratios.print(fmt.Sprintf("Stead's cost for a request, divided by a peer's. Each ratio of this build has that of the release %s to its right", *besideRelease))
}

// countList reads positive numbers that are separated by commas.
func countList(t *testing.T, text string) (counts []int) {
	for _, item := range commaList(text) {
		count, err := strconv.Atoi(item)
		if err != nil || count < 1 {
			t.Fatalf("%q is not a positive number", item)
		}
		counts = append(counts, count)
	}
	return counts
}

// besideRun compares the systems of one program and one number of tenants.
type besideRun struct {
	t       *testing.T
	program string
	tenants int
	systems []system
	idle    []spending // of each system, in a second
}

// besideResult is what a request costs one system.
type besideResult struct {
	spending
	rate     float64
	p50, p99 time.Duration
}

// compare prints the figures of each system, and adds a row to ratios for each load.
func (r *besideRun) compare(ratios *figures) {
	r.measureIdle()
	var table figures
	table.add("request", "clients", "system", "per second", "p50 ms", "p99 ms", "CPU µs", "syncs", "kB read", "kB to disk")
	for _, name := range commaList(*besideOperations) {
		operation := slices.Index(besideOperationNames, name)
		if operation < 0 {
			r.t.Fatalf("-beside-operations: %q is none of %v", name, besideOperationNames)
		}
		for _, clients := range countList(r.t, *besideClients) {
			fmt.Printf("%s, %d clients\n", name, clients)
			results := r.measure(operation, clients)
			for _, s := range r.systems {
				own := results[s.name]
				table.add(name, clients, s.name, int(own.rate), fmt.Sprintf("%.2f", 1000*own.p50.Seconds()), milliseconds(own.p99),
					int(own.cpu*1e6), describeSyncs(own.syncs), fmt.Sprintf("%.1f", own.read/1e3), fmt.Sprintf("%.1f", own.written/1e3))
			}
			ratios.add(append([]any{r.program, r.tenants, name, clients}, besideRatios(results)...)...)
		}
	}
	for i, s := range r.systems {
		idle := r.idle[i]
		table.add("an idle second", "", s.name, "", "", "",
			int(idle.cpu*1e6), describeSyncs(idle.syncs), fmt.Sprintf("%.1f", idle.read/1e3), fmt.Sprintf("%.1f", idle.written/1e3))
	}
	table.print(fmt.Sprintf("%s, tenants: %d; %d rounds of %v; CPU, syncs and bytes are for each request", r.program, r.tenants, *besideRounds, *besideTime))
}

func besideRatios(results map[string]besideResult) (cells []any) {
	cpu := func(r besideResult) float64 { return r.cpu }
	latency := func(r besideResult) float64 { return r.p50.Seconds() }
	for _, peer := range []string{systemNginx, systemLitestream} {
		for _, figure := range []func(besideResult) float64{cpu, latency} {
			for _, build := range []string{systemStead, systemRelease} {
				ours, hasOurs := results[build]
				theirs, hasTheirs := results[peer]
				cell := "-"
				if hasOurs && hasTheirs {
					cell = fmt.Sprintf("%.2f", figure(ours)/figure(theirs))
				}
				cells = append(cells, cell)
			}
		}
	}
	return cells
}

// measureIdle takes the round with the median CPU time, because work that follows the start may fall into one.
func (r *besideRun) measureIdle() {
	time.Sleep(besideRest)
	rounds := make([][]spending, len(r.systems))
	for range besideIdleRounds {
		meters := startMeters(r.t, r.systems, true)
		time.Sleep(besideIdleFor)
		for i, m := range meters {
			spent, took := m.stop()
			rounds[i] = append(rounds[i], spent.times(1/took.Seconds()))
		}
	}
	for _, own := range rounds {
		slices.SortFunc(own, func(a, b spending) int { return cmp.Compare(a.cpu, b.cpu) })
		r.idle = append(r.idle, own[len(own)/2])
	}
}

// measure returns the results by the names of the systems.
func (r *besideRun) measure(operation, clients int) map[string]besideResult {
	counted := r.inTurns(operation, clients, besideCountingRounds, true) // first, because it also opens the connections
	timed := r.inTurns(operation, clients, *besideRounds, false)
	results := make(map[string]besideResult)
	for i, s := range r.systems {
		timed[i].syncs = counted[i].syncs
		results[s.name] = timed[i]
	}
	return results
}

func (r *besideRun) inTurns(operation, clients, rounds int, countsSyncs bool) (results []besideResult) {
	latencies := make([][]time.Duration, len(r.systems))
	busy := make([]time.Duration, len(r.systems))
	meters := startMeters(r.t, r.systems, countsSyncs)
	for round := range rounds {
		for _, i := range rand.New(rand.NewPCG(1, uint64(round))).Perm(len(r.systems)) { // so that none always follows the same one
			began := time.Now()
			turn := workload{keys: r.tenants}.load(r.t, r.systems[i].operations[operation], clients, *besideTime)
			busy[i] += time.Since(began)
			latencies[i] = append(latencies[i], turn...)
		}
	}
	time.Sleep(besideAftermath)
	for i, m := range meters {
		spent, took := m.stop()
		requests := float64(len(latencies[i]))
		results = append(results, besideResult{
			spending: spent.minus(r.idle[i].times(took.Seconds())).times(1 / requests),
			rate:     requests / busy[i].Seconds(),
			p50:      quantile(latencies[i], 0.5),
			p99:      quantile(latencies[i], 0.99),
		})
	}
	return results
}
