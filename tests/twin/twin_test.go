//go:build linux

package twin

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

var (
	runTime    = flag.Duration("twin-time", 0, "how long to draw sequences; 0: one for each variant")
	firstSeed  = flag.Uint64("twin-seed", 0, "seed of the first sequence; 0: a fixed one, or with -twin-time one by the clock")
	binary     = flag.String("twin-binary", "", "another build of stead, by its absolute path")
	skipped    = flag.String("twin-skip", "", "regular expression for steps that are left out, such as those of a known fault")
	replayed   = flag.String("twin-steps", "", "a sequence as a failure prints it, which is run instead of drawn ones")
	shrinkTime = flag.Duration("twin-shrink-time", 3*time.Minute, "time limit for shortening a sequence that fails")
)

// variant is a mode of the sidecars, with the habits that suit it.
type variant struct {
	name, pattern string
	isLarge       bool // it has the habits that could fool a shortcut, and no others
	isNewest      bool // its service has the SQLite in NEWEST_SQLITE, and not the system's
}

var variants = []variant{
	{name: "file", pattern: "{key}.db"},
	{name: "directory", pattern: "{key}/*.db", isNewest: true},
	{name: "per-key", pattern: perKeyPattern},
	{name: "files", pattern: filesPattern},
	{name: "large", pattern: perKeyPattern, isLarge: true},
	{name: "newest", pattern: perKeyPattern, isNewest: true},
}

// sequencesPerCluster is for long runs: some faults need a cluster that has been in use.
const sequencesPerCluster = 6

func TestMain(m *testing.M) {
	code := m.Run()
	cluster.RemoveBinary()
	os.Exit(code)
}

// TestTwins runs sequences for all variants at the same time, and stops at the first difference.
func TestTwins(t *testing.T) {
	cluster.Python(t)
	began, counts, stead := time.Now(), &counts{}, *binary
	if stead == "" {
		stead = cluster.Binary(t)
	}
	t.Cleanup(func() { t.Logf("in %v: %v", time.Since(began).Round(time.Second), counts) })
	for i, v := range variants {
		t.Run(v.name, func(inner *testing.T) {
			inner.Parallel()
			run := testRun{all: t, binary: stead, variant: v, seed: cmp.Or(*firstSeed, uint64(2+2*i)), began: time.Now(), counts: counts}
			if *firstSeed == 0 && *runTime > 0 {
				run.seed = uint64(began.Unix())*10_000 + uint64(i)*5_001
			}
			for inner.Run("cluster", run.withCluster) && run.continues() {
			}
			hasEveryHabit := *firstSeed == 0 && *runTime == 0 && *replayed == "" && *skipped == ""
			if v.isLarge && hasEveryHabit && !t.Failed() {
				counts.checkShortcuts(inner)
			}
		})
	}
}

// testRun draws the sequences for one variant.
type testRun struct {
	all     *testing.T // of all variants
	binary  string
	variant variant
	seed    uint64 // of the next sequence
	began   time.Time
	counts  *counts
}

func (r *testRun) continues() bool { return time.Since(r.began) < *runTime && !r.all.Failed() }

func (r *testRun) withCluster(t *testing.T) {
	w := startTwins(t, r.binary, r.variant, r.counts)
	habits := w.habits()
	for i := 0; i == 0 || i < sequencesPerCluster && r.continues(); i++ {
		q := draw(r.seed, habits)
		if *skipped != "" {
			isSkipped := regexp.MustCompile(*skipped).MatchString
			q = slices.DeleteFunc(q, func(s step) bool { return isSkipped(s.String()) })
		}
		if *replayed != "" {
			var err error
			if q, err = parseSequence(*replayed); err != nil {
				t.Fatal(err)
			}
		}
		r.counts.add("sequences", "")
		if steps, err := w.try(q, habits); err != nil {
			t.Errorf("seed %d, %s: %v", r.seed, r.variant.name, err)
			w.report(q[:steps], habits, err)
			return
		}
		t.Logf("%v: no difference with seed %d; so far %v", time.Since(r.began).Round(time.Second), r.seed, r.counts)
		r.seed++
	}
}

// report shortens a sequence that has failed, and prints it with what the nodes have logged about its keys.
func (w *twins) report(q sequence, habits []habit, failure error) {
	deadline, logs := time.Now().Add(*shrinkTime), w.logOfTrial()
	w.patience /= 4 // the test has failed in any case
	isUsable := kindOf(failure) != ""
	q = shrink(q, func(shorter sequence) bool {
		if !isUsable || time.Now().After(deadline) {
			return false
		}
		err := w.bringBack()
		if err == nil {
			_, err = w.try(shorter, habits)
		}
		isUsable = err == nil || kindOf(err) != ""
		if kindOf(err) != kindOf(failure) {
			return false
		}
		failure, logs = err, w.logOfTrial()
		return true
	})
	w.t.Errorf("the shortest sequence that was found, for TWIN_STEPS:\n%v\nfails with: %v\n%s", q, failure, logs)
}

// logOfTrial returns the lines of the nodes' logs that name a key of the last trial.
func (w *twins) logOfTrial() string {
	var lines strings.Builder
	for _, n := range w.nodes {
		for line := range strings.Lines(n.Output()) {
			if strings.Contains(line, w.keyPrefix()) {
				fmt.Fprintf(&lines, "%s: %s", n.id, line)
			}
		}
	}
	return lines.String()
}

// counts say how much has happened in a run.
type counts struct {
	mu     sync.Mutex
	byKind map[string]map[string]int
}

func (c *counts) add(what, kind string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKind == nil {
		c.byKind = map[string]map[string]int{}
	}
	if c.byKind[what] == nil {
		c.byKind[what] = map[string]int{}
	}
	c.byKind[what][kind]++
}

// checkShortcuts fails if the habits no longer lead a sidecar to a shortcut, so that they prove nothing about it.
func (c *counts) checkShortcuts(t *testing.T) {
	const share = 8 // it is usually half: some habits rule a shortcut out, and work in the background hides it
	c.mu.Lock()
	defer c.mu.Unlock()
	for kind, warmUps := range c.byKind["warm-ups"] {
		taken := c.byKind["shortcuts"][kind]
		if taken*share < warmUps {
			t.Errorf("sidecars have taken the shortcut %q after only %d of %d warm-ups", kind, taken, warmUps)
		}
	}
}

func (c *counts) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var parts []string
	for _, what := range []string{"sequences", "requests", "faults", "audits", "refusals", "warnings", "warm-ups", "shortcuts"} {
		total, kinds := 0, []string{}
		for _, kind := range slices.Sorted(maps.Keys(c.byKind[what])) {
			total += c.byKind[what][kind]
			if kind != "" {
				kinds = append(kinds, fmt.Sprint(c.byKind[what][kind], " ", kind))
			}
		}
		parts = append(parts, strings.TrimSuffix(fmt.Sprintf("%d %s (%s)", total, what, strings.Join(kinds, ", ")), " ()"))
	}
	return strings.Join(parts, ", ")
}
