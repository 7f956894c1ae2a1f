package ownership_test

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"runtime"
	"strings"
	"sync"
	"time"
)

// A search visits all states within a model's bounds, breadth first, so the trace to the first violation is a shortest one. It
// stores only the hashes of states: with 50 million states, the probability of any collision is below one in ten thousand.
type search struct {
	model    *model
	limit    int                             // number of states; 0: none
	promises bool                            // check only the promises to clients
	progress func(format string, arg ...any) // may be nil

	seed    maphash.Seed
	visited [shardCount]shard
	found   outcome
	mu      sync.Mutex // of found
}

// An outcome is the result of a search.
type outcome struct {
	states, depth int
	complete      bool // the search visited all states within the bounds
	taken         [actionCount]int
	accepted      [proposalEnd]int
	broken        string
	trace         []step
	elapsed       time.Duration

	brokenAt uint64 // hash of the state before the violation
	last     step   // that caused it
}

const shardCount = 256

// A shard has a part of the visited states, each with the state from which it was reached.
type shard struct {
	mu   sync.Mutex
	from map[uint64]uint64
}

func (s *search) run() outcome {
	began := time.Now()
	s.seed = maphash.MakeSeed()
	for i := range s.visited {
		s.visited[i].from = map[uint64]uint64{}
	}
	initial := s.model.initial()
	s.see(s.hash(initial), 0)
	front := []*state{initial}
	s.found.states = 1
	for len(front) > 0 && s.found.broken == "" && (s.limit == 0 || s.found.states < s.limit) {
		front = s.level(front)
		s.found.states += len(front)
		s.found.depth++
		if s.progress != nil {
			s.progress("depth %d: %d states, %d new, %s", s.found.depth, s.found.states, len(front), time.Since(began).Round(time.Second))
		}
	}
	s.found.complete = len(front) == 0
	if s.found.broken != "" {
		s.found.trace = append(s.trace(s.found.brokenAt), s.found.last)
	}
	s.found.elapsed = time.Since(began)
	return s.found
}

func (s *search) hash(of *state) uint64 { return maphash.Comparable(s.seed, *of) }

// see records a state, and reports whether it is new.
func (s *search) see(hash, from uint64) bool {
	in := &s.visited[hash%shardCount]
	in.mu.Lock()
	defer in.mu.Unlock()
	if _, seen := in.from[hash]; seen {
		return false
	}
	in.from[hash] = from
	return true
}

// level takes every possible step from the states in front, and returns the new states.
func (s *search) level(front []*state) []*state {
	workers := runtime.GOMAXPROCS(0)
	parts := make([][]*state, workers)
	var group sync.WaitGroup
	for i := range workers {
		part := front[i*len(front)/workers : (i+1)*len(front)/workers]
		group.Go(func() { parts[i] = s.expand(part) })
	}
	group.Wait()
	next := parts[0]
	for _, part := range parts[1:] {
		next = append(next, part...)
	}
	return next
}

func (s *search) expand(front []*state) (next []*state) {
	var taken [actionCount]int
	var accepted [proposalEnd]int
	for _, before := range front {
		hash := s.hash(before)
		s.model.each(before, func(after *state, step step, broken string) {
			if taken[step.action]++; step.action == decided {
				accepted[step.what]++
			}
			if broken = s.check(before, after, step, broken); broken != "" {
				s.report(broken, hash, step)
				return
			}
			if s.see(s.hash(after), hash) {
				copied := *after
				next = append(next, &copied)
			}
		})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for action, count := range taken {
		s.found.taken[action] += count
	}
	for p, count := range accepted {
		s.found.accepted[p] += count
	}
	return next
}

// check returns what a step broke, or "".
func (s *search) check(before, after *state, taken step, broken string) string {
	if s.model.unnoticed && after.snapshot.restored {
		if broken != truncatesApplied {
			return ""
		}
		return broken
	}
	state := s.model.broken(after)
	if !s.promises {
		return cmp.Or(state, broken, s.model.brokenStep(before, after, taken))
	}
	if broken == staleRead {
		return staleRead
	}
	return state
}

// report records a violation. If a level has several, the alphabetically first is kept, so the result does not depend on the
// order of the workers.
func (s *search) report(broken string, before uint64, last step) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.found.broken == "" || broken < s.found.broken {
		s.found.broken, s.found.brokenAt, s.found.last = broken, before, last
	}
}

// trace returns the steps to a state, by repeating them from the initial state.
func (s *search) trace(to uint64) (steps []step) {
	var path []uint64
	for hash := to; hash != 0; hash = s.visited[hash%shardCount].from[hash] {
		path = append(path, hash)
	}
	at := s.model.initial()
	for i := len(path) - 2; i >= 0; i-- {
		var next *state
		s.model.each(at, func(after *state, taken step, _ string) {
			if next == nil && s.hash(after) == path[i] {
				copied := *after
				next, steps = &copied, append(steps, taken)
			}
		})
		at = next
	}
	return steps
}

// String describes the outcome, with the trace if there is one.
func (o outcome) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d states, depth %d, %s", o.states, o.depth, o.elapsed.Round(10*time.Millisecond))
	if !o.complete && o.broken == "" {
		text.WriteString(", stopped at the limit")
	}
	if o.broken != "" {
		fmt.Fprintf(&text, "\nbroken in %d steps: %s", len(o.trace), o.broken)
	}
	for i, step := range o.trace {
		fmt.Fprintf(&text, "\n%3d. %s", i+1, step)
	}
	return text.String()
}
