//go:build e2e && linux

package damage

import (
	"cmp"
	"flag"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

var (
	selected = flag.String("damage-cells", "", "a regular expression for the cells to try")
	seed     = flag.Uint64("damage-seed", 0, "the seed; by default a new one")
	duration = flag.Duration("damage-time", 0, "begin no trial after this time; 0 tries all")
	parallel = flag.Int("damage-parallel", 3*runtime.NumCPU(), "how many trials run at once")
	keepDir  = flag.String("damage-keep", "", "a directory for the logs of failed trials")
)

// serveCommand is the first argument with which the test's binary is the service.
const serveCommand = "serve"

var ownPath, _ = os.Executable() // Linux always knows it

func TestMain(m *testing.M) {
	if args := os.Args[1:]; len(args) == 5 && args[0] == serveCommand {
		if err := serve(args[1], &service{databases: args[2], uploads: args[3], release: args[4]}); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	defer cluster.RemoveBinary()
	m.Run()
}

func TestMatrix(t *testing.T) {
	cluster.Binary(t) // while there is a network
	if !hosts.IsolateTest(t) {
		return
	}
	useMemoryAndLoopback(t)
	*seed = cmp.Or(*seed, rand.Uint64N(1e9)+1)
	trials := plan(t)
	fmt.Printf("seed %d, %d trials\n", *seed, len(trials))
	s := &score{began: time.Now(), trials: len(trials), counts: make(map[mode]map[outcome]int)}
	queue := make(chan []cell)
	var workers sync.WaitGroup
	for range *parallel {
		workers.Go(func() {
			for cells := range queue {
				if *duration == 0 || time.Since(s.began) < *duration {
					try(t, cells, s, attempts)
				}
			}
		})
	}
	for _, cells := range trials {
		queue <- cells
	}
	close(queue)
	workers.Wait()
	s.print()
	if len(s.failures) > 0 {
		t.Errorf("%d cells have failed, among them %v. To repeat one: make damage DAMAGE_SEED=%d DAMAGE_CELLS=NAME",
			len(s.failures), s.failures[:min(5, len(s.failures))], *seed)
	}
}

// useMemoryAndLoopback prepares the test's own namespaces.
func useMemoryAndLoopback(t *testing.T) {
	if err := syscall.Mount("tmpfs", "/dev/shm", "tmpfs", 0, ""); err != nil {
		t.Skipf("cannot mount a file system here: %v", err)
	}
	t.Setenv("TMPDIR", "/dev/shm")
	if output, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Skipf("cannot use a network namespace here: %v %s", err, output)
	}
}

// plan returns the cells of each trial, in the seed's order. The few trials of keys' files have many cells, so they get every fourth
// place while they last: then a sample has some too.
func plan(t *testing.T) (trials [][]cell) {
	pattern, err := regexp.Compile(*selected)
	if err != nil {
		t.Fatal(err)
	}
	byName := make(map[string][]cell)
	for _, c := range allCells() {
		if pattern.MatchString(c.String()) && (*selected != "" || c.isDue()) {
			byName[c.trialName()] = append(byName[c.trialName()], c)
		}
	}
	if len(byName) == 0 {
		t.Fatalf("no cell matches %q", *selected)
	}
	names := slices.SortedFunc(maps.Keys(byName), func(a, b string) int { return cmp.Compare(randomOf(a).Uint64(), randomOf(b).Uint64()) })
	var ofKeys [][]cell
	for _, name := range names {
		if cells := byName[name]; cells[0].kind.is(working | standby) {
			ofKeys = append(ofKeys, cells)
		} else {
			trials = append(trials, cells)
		}
	}
	for i, cells := range ofKeys {
		trials = slices.Insert(trials, min(4*i, len(trials)), cells)
	}
	return trials
}

// randomOf returns a trial's random numbers, which do not depend on the other trials.
func randomOf(name string) *rand.Rand {
	sum := fnv.New64a()
	sum.Write([]byte(name))
	return rand.New(rand.NewPCG(*seed, sum.Sum64()))
}

// try runs a trial as a subtest. It judges each cell that was damaged, and sets the trial up again for those that had no file to damage.
func try(t *testing.T, cells []cell, s *score, attemptsLeft int) {
	name := cells[0].trialName()
	var untried []cell
	t.Run(name+strings.Repeat(",again", attempts-attemptsLeft), func(t *testing.T) { // a name with # would end the bucket's URL
		var found map[cell]evidence
		r := newTrial(t, cells, randomOf(name))
		defer func() { // also after t.Fatal
			isUntried := func(c cell) bool { return attemptsLeft > 1 && found[c].untried == errFlushed }
			untried = slices.DeleteFunc(slices.Clone(cells), func(c cell) bool { return !isUntried(c) })
			if hasFailed := s.add(slices.DeleteFunc(slices.Clone(cells), isUntried), found); (hasFailed || t.Failed()) && *keepDir != "" && r.victim != nil {
				r.keepLogs(filepath.Join(*keepDir, name))
			}
		}()
		if r.mode == member {
			found = tryMembers(r)
		} else {
			found = tryNodes(r)
		}
	})
	if len(untried) > 0 {
		fmt.Printf("%d cells of %s get another trial: %v\n", len(untried), name, errFlushed)
		s.mu.Lock()
		s.trials++
		s.mu.Unlock()
		try(t, untried, s, attemptsLeft-1)
	}
}

// score counts the outcomes.
type score struct {
	began  time.Time
	trials int

	mu       sync.Mutex
	done     int
	failures []cell
	counts   map[mode]map[outcome]int
}

// add judges the cells of a trial, and prints them.
func (s *score) add(cells []cell, found map[cell]evidence) (hasFailed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range cells {
		result, reason := failed, "the trial has broken off"
		if e, isFound := found[c]; isFound {
			result, reason = c.judge(e)
		}
		if s.counts[c.mode] == nil {
			s.counts[c.mode] = make(map[outcome]int)
		}
		s.counts[c.mode][result]++
		if result == failed {
			s.failures, hasFailed = append(s.failures, c), true
		}
		if result == failed || *selected != "" || *keepDir != "" {
			fmt.Printf("%-8s %s: %.600s\n", result, c, strings.ReplaceAll(reason, "\n", " "))
		}
	}
	if s.done++; s.done%10 == 0 {
		fmt.Printf("%d of %d trials after %v, %d cells have failed\n", s.done, s.trials, time.Since(s.began).Round(time.Second), len(s.failures))
	}
	return hasFailed
}

func (s *score) print() {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "\tcells\thealed\treported\tharmless\texcepted\tfailed\t")
	all := make(map[outcome]int)
	row := func(name mode, n map[outcome]int) {
		cells := n[healed] + n[reported] + n[harmless] + n[excepted] + n[failed]
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\t%d\t\n", name, cells, n[healed], n[reported], n[harmless], n[excepted], n[failed])
	}
	for _, m := range []mode{perKey, sqlite, files, kv, member} {
		row(m, s.counts[m])
		for result, count := range s.counts[m] {
			all[result] += count
		}
	}
	row("all", all)
	table.Flush()
	fmt.Printf("seed %d, %d of %d trials in %v\n", *seed, s.done, s.trials, time.Since(s.began).Round(time.Second))
}
