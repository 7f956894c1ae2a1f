package keysettings_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/tests/tier"
)

var searchSteps = flag.Int("search-steps", 5, "length of the sequences that TestSearch tries; make model-releases has 8")

// TestSearch tries all sequences of steps on one key, with the real control plane. Before them, the key has run release 1.
func TestSearch(t *testing.T) {
	violations := 0
	t.Log(searchAll(sound, tier.Size(3, *searchSteps), func(found *search) bool {
		t.Error(found)
		violations++
		return violations == 100
	}))
}

// A search goes depth first.
type search struct {
	visited map[uint64]uint8   // the hashes of states that steps have followed, and how many steps were left
	endsAt  func(*search) bool // is called at each violation
	trace   []taken
	checked int // steps
	depth   int
	broken  string
	elapsed time.Duration
}

type taken struct {
	name   string
	number int
}

func searchAll(m mutant, depth int, endsAt func(*search) bool) *search {
	began, first, s := time.Now(), newWorld(m), &search{visited: make(map[uint64]uint8), depth: depth, endsAt: endsAt}
	s.follow(&first, depth)
	s.elapsed = time.Since(began)
	return s
}

// searchUpTo goes one step deeper each time, so its trace is a shortest one.
func searchUpTo(m mutant, depth int) *search {
	s := new(search)
	for s.depth < depth && s.broken == "" {
		s = searchAll(m, s.depth+1, func(*search) bool { return true })
	}
	return s
}

// follow takes each step from a world, and reports whether one has broken a rule.
func (s *search) follow(from *world, left int) bool {
	if left == 0 {
		return false
	} else if hash := from.hash(); int(s.visited[hash]) >= left {
		return false
	} else {
		s.visited[hash] = uint8(left)
	}
	w := new(world)
	for _, step := range steps {
		for _, number := range step.numbers {
			if *w = *from; step.do(w, number) && s.visit(w, left-1, taken{step.name, number}) {
				return true
			}
		}
	}
	return left > 1 && s.interrupt(from)
}

func (s *search) visit(w *world, left int, by ...taken) bool {
	w.checkChoices()
	s.checked, s.trace, s.broken = s.checked+1, append(s.trace, by...), w.broken
	if s.broken != "" && s.endsAt(s) || s.broken == "" && s.follow(w, left) {
		return true
	}
	s.trace, s.broken = s.trace[:len(s.trace)-len(by)], ""
	return false
}

// interrupt puts a step between the plan of a rollback with data, or of its undo, and the job. That counts as two steps, and ends a sequence.
func (s *search) interrupt(from *world) bool {
	w := new(world)
	for _, order := range [...]keysettings.Order{{WithData: true}, {WithData: true, Undo: true}} {
		for _, order.Release = range later {
			p, isPossible := from.plan(order)
			for i := 0; isPossible && i < len(steps); i++ {
				for _, number := range steps[i].numbers {
					if *w = *from; !steps[i].ofKey || !steps[i].do(w, number) || !w.carryOut(p) {
						continue
					}
					if s.visit(w, 0, taken{"plan: " + commandOf(order) + " %d", order.Release}, taken{steps[i].name, number}, taken{name: "its job"}) {
						return true
					}
				}
			}
		}
	}
	return false
}

// String describes the result, with the trace if there is one.
func (s *search) String() string {
	text := fmt.Sprintf("up to %d steps: %d states that steps have followed, %d steps checked, %v", s.depth, len(s.visited), s.checked, s.elapsed.Round(time.Millisecond))
	var names []string
	for _, step := range s.trace {
		if names = append(names, step.name); strings.Contains(step.name, "%d") {
			names[len(names)-1] = fmt.Sprintf(step.name, step.number)
		}
	}
	if s.broken != "" {
		text += fmt.Sprintf("\n%s: %s", s.broken, strings.Join(names, "; "))
	}
	return text
}
