//go:build bench && linux

package bench

import (
	"errors"
	"flag"
	"fmt"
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
	peersRounds  = flag.Int("peers-rounds", 5, "rounds; each measures every system with every load")
	peersTime    = flag.Duration("peers-time", 1500*time.Millisecond, "duration of each measurement")
	peersClients = flag.String("peers-clients", "1,64", "numbers of clients, separated by commas")
	peersIdle    = flag.Duration("peers-idle", 10*time.Second, "how long the idle systems are measured")
	peersBeside  = flag.String("peers-beside", "67d8b195,6ef90ddf", "other builds of stead to measure, as commits or paths, separated by commas")
	peersOnly    = flag.String("peers-only", "", "measure only key-value, or only sql")
)

const peersClientsMax = 256

// system is a running cluster of Stead or of a peer. Its operations get the number of a key or tenant, and check the response.
type system struct {
	name        string
	isPeer      bool
	processes   []*cluster.Process
	write, read func(number int) error
}

// workload is what the systems of one table are compared with.
type workload struct {
	name, title string
	keys        int
	stead       func(t *testing.T, binary string) system
	peers       []func(t *testing.T) (system, error) // the error is an errMissing
}

// TestPeers measures the replicated path beside what users would pick instead. All systems of a table run at once, on the machine of the
// load, and get their turns in a changing order. Each client sends a request when it has the response to the one before, with the usual Go
// library. Ratios are the medians of the ratios in each round. CPU is that of all the system's processes. Each workload says what differs.
func TestPeers(t *testing.T) {
	for _, w := range []workload{keyValueWorkload, sqlWorkload} {
		if *peersOnly != "" && *peersOnly != w.name {
			continue
		}
		t.Run(w.name, func(t *testing.T) {
			all := w.start(t)
			w.compareIdle(t, all)
			w.compare(t, all)
		})
	}
}

// start runs the systems, and writes every key once.
func (w workload) start(t *testing.T) (all []system) {
	for _, build := range append([]string{"stead"}, commaList(*peersBeside)...) {
		binary := build
		if build == "stead" {
			binary = cluster.Binary(t)
		} else if !strings.Contains(build, "/") {
			binary = cluster.BinaryOf(t, build)
		}
		s := w.stead(t, binary)
		s.name = build
		all = append(all, s)
	}
	for _, start := range w.peers {
		s, err := start(t)
		if err != nil {
			fmt.Fprintf(os.Stderr, "skipped: %v\n", err)
			continue
		}
		s.isPeer = true
		all = append(all, s)
	}
	for _, s := range all {
		fmt.Printf("%s: writing %d keys to %s\n", w.name, w.keys, s.name)
		inParallel(t, 16, func(client int) (err error) {
			for number := client; number < w.keys && err == nil; number += 16 {
				err = s.write(number)
			}
			return err
		})
	}
	return all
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

func (w workload) compareIdle(t *testing.T, all []system) {
	time.Sleep(*peersIdle / 2) // for what follows the writes
	before := make([]time.Duration, len(all))
	for i, s := range all {
		before[i] = s.cpu(t)
	}
	time.Sleep(*peersIdle)
	var table figures
	table.add("system", "CPU, % of a core")
	for i, s := range all {
		table.add(s.name, fmt.Sprintf("%.1f", 100*(s.cpu(t)-before[i]).Seconds()/peersIdle.Seconds()))
	}
	table.print(fmt.Sprintf("%s: idle for %v", w.name, *peersIdle))
}

// cpu returns the time that the system's processes and their children have used.
func (s system) cpu(t *testing.T) (sum time.Duration) {
	for _, process := range s.processes {
		sum += cpuOfTree(t, process.PID())
	}
	return sum
}

func cpuOfTree(t *testing.T, pid int) time.Duration {
	sum := cpuOf(t, pid)
	for _, child := range cluster.ChildrenOf(pid) {
		sum += cpuOfTree(t, child)
	}
	return sum
}

// turns are the measurements of one system with one load, by round.
type turns struct{ rate, p50, p99, cpu []float64 }

func (w workload) compare(t *testing.T, all []system) {
	others := slices.DeleteFunc(slices.Clone(all), func(s system) bool { return !s.isPeer })
	header := []any{"operation", "clients", "system", "per second", "p50 ms", "p99 ms", "CPU µs each"}
	for _, peer := range others {
		header = append(header, "rate / "+peer.name)
	}
	var table figures
	table.add(header...)
	for _, operation := range []string{"write", "read"} {
		for _, text := range commaList(*peersClients) {
			clients, err := strconv.Atoi(text)
			if err != nil || clients < 1 || clients > peersClientsMax {
				t.Fatalf("-peers-clients: %q is not a number from 1 to %d", text, peersClientsMax)
			}
			fmt.Printf("%s: %s, %d clients\n", w.name, operation, clients)
			results := w.inTurns(t, all, operation, clients)
			for _, s := range all {
				own := results[s.name]
				row := []any{operation, clients, s.name, int(median(own.rate)), fmt.Sprintf("%.2f", median(own.p50)),
					fmt.Sprintf("%.1f", median(own.p99)), int(median(own.cpu))}
				for _, peer := range others {
					row = append(row, fmt.Sprintf("%.2f", medianRatio(own.rate, results[peer.name].rate)))
				}
				table.add(row...)
			}
		}
	}
	table.print(fmt.Sprintf("%s; medians of %d rounds of %v", w.title, *peersRounds, *peersTime))
}

func (w workload) inTurns(t *testing.T, all []system, operation string, clients int) map[string]*turns {
	results := make(map[string]*turns)
	for _, s := range all {
		results[s.name] = &turns{}
	}
	for round := range *peersRounds {
		for turn := range all {
			s := all[(turn+round)%len(all)]
			do := s.write
			if operation == "read" {
				do = s.read
			}
			w.load(t, do, clients, *peersTime/5) // opens connections, and lets the system before finish its work
			cpu, began := s.cpu(t), time.Now()
			times := w.load(t, do, clients, *peersTime)
			r, count := results[s.name], float64(len(times))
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
