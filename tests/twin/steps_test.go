//go:build linux

package twin

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// habit is a row of testdata/habits.py.
type habit struct {
	Name     string
	Expect   expectation
	Anywhere bool     // it also makes sense on a node that does not serve the key, and leaves its tag in the file
	NewKey   bool     `json:"new_key"` // it creates the database of a key that has none
	Rare     bool     // it is expensive, so few sequences have it
	Files    bool     // it writes plain files
	Requests int      // how many a step sends
	Gets     []int    // the numbers of those that are no POSTs
	Shortcut shortcut // that it could fool; only the twins with large files have such habits
}

// route is how a habit reaches the database of its key.
type route string

const (
	byRequest   route = "request"   // for the key
	byUpgrade   route = "upgrade"   // a request for the key, with an Upgrade that the service ignores
	byParallel  route = "parallel"  // a request for the key, sent together with those of the next steps
	byJob       route = "job"       // on the key's node; the sidecar sees no request
	byNeighbour route = "neighbour" // a request for another key of the same node
	byStranger  route = "stranger"  // a request for a key of another node
	byFarJob    route = "far-job"   // on another node
	byNoKey     route = "no-key"    // a request without a key, on any node
)

// fault is what happens to the node that serves a step's key, directly after the response.
type fault string

const (
	noFault fault = "-"
	kill    fault = "kill"    // kill -9; the node stays away
	restart fault = "restart" // SIGTERM, and a start
	drain   fault = "drain"   // the node stays drained
	back    fault = "return"  // of the node that is away, whichever it is
)

// step is a line of a sequence. Every part of a sequence is a valid one, too.
type step struct {
	habit string
	key   int // see keyName
	file  int // which of the key's databases
	n     int // varies what the habit does
	route route
	fault fault
}

const stepFormat = "%s key=%d file=%d n=%d %s %s"

func (s step) String() string {
	return fmt.Sprintf(stepFormat, s.habit, s.key, s.file, s.n, s.route, s.fault)
}

type sequence []step

// String returns what parseSequence reads.
func (q sequence) String() string {
	var lines []string
	for _, s := range q {
		lines = append(lines, s.String())
	}
	return strings.Join(lines, ";\n")
}

func parseSequence(text string) (q sequence, err error) {
	for line := range strings.SplitSeq(text, ";") {
		var s step
		if _, err := fmt.Sscanf(strings.TrimSpace(line), stepFormat, &s.habit, &s.key, &s.file, &s.n, &s.route, &s.fault); err != nil {
			return nil, fmt.Errorf("cannot read step %q: %w", line, err)
		}
		q = append(q, s)
	}
	return q, nil
}

// keyEndings make the names of a sequence's keys resemble each other's temporary files, or awkward in other ways.
var keyEndings = []string{
	"", "-new", "-wal", ".part", ".db", ".db-journal", ".db-new", " two  words ", "-größe-名前-🦉", "%41?#&'[*]", strings.Repeat("-long", 43),
}

// keyName returns the name of a key. The prefix is new for each trial.
func keyName(prefix string, key int) string {
	if key >= len(keyEndings) {
		prefix += fmt.Sprint("-", key)
	}
	return prefix + keyEndings[key%len(keyEndings)]
}

const (
	stepsMin      = 90
	stepsPerFault = 15
)

// draw returns the sequence of a seed. That of an even seed has every habit except the rare ones. That of an odd seed has a few
// habits and keys, which therefore meet often.
func draw(seed uint64, habits []habit) sequence {
	d := drawer{Rand: rand.New(rand.NewPCG(seed, 0)), newKey: len(keyEndings)}
	d.keys = d.Perm(len(keyEndings))[:5]
	deck := slices.DeleteFunc(slices.Clone(habits), func(h habit) bool { return h.Rare })
	if seed%2 == 1 {
		d.keys = d.keys[:1+d.IntN(3)]
		deck = d.shuffled(deck)[:min(len(deck), 4+d.IntN(12))]
	}
	var dealt []habit
	for len(dealt) < stepsMin {
		dealt = append(dealt, d.shuffled(deck)...)
	}
	dealt = dealt[:max(stepsMin, len(deck))]
	for _, h := range habits {
		if h.Rare && seed%2 == 1 && d.IntN(4) == 0 {
			dealt[d.IntN(len(dealt)/2)] = h
		}
	}
	var q sequence
	for _, h := range dealt {
		q = append(q, d.step(h))
	}
	d.separatePageSizes(q)
	d.addFaults(q)
	return q
}

// separatePageSizes changes no page size of a key that has a reader that stays. The habit closes only its own node's connections. If the
// key returns to a node whose reader is still in its transaction, the sidecar cannot replace the pages, and rightly refuses requests.
func (d *drawer) separatePageSizes(q sequence) {
	hasNoReader := func(key int) bool {
		return !slices.ContainsFunc(q, func(s step) bool { return s.habit == "reader-stays" && s.key == key })
	}
	for i := range q {
		if s := &q[i]; s.habit != "page-size" || hasNoReader(s.key) {
			continue
		} else if other := slices.IndexFunc(d.keys, hasNoReader); other >= 0 && s.route != byParallel {
			s.key = d.keys[other]
		} else {
			s.key = d.newKey
			d.newKey++
		}
	}
}

type drawer struct {
	*rand.Rand
	keys     []int
	newKey   int // the next one that no step has
	parallel int // steps that still join the previous one
}

func (d *drawer) shuffled(habits []habit) []habit {
	d.Shuffle(len(habits), func(i, j int) { habits[i], habits[j] = habits[j], habits[i] })
	return habits
}

func pick[T any](d *drawer, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d *drawer) step(h habit) step {
	s := step{habit: h.Name, key: pick(d, d.keys...), file: pick(d, 0, 0, 0, 1, 2), n: d.IntN(1000), route: byRequest, fault: noFault}
	switch {
	case h.Expect != expectEqual:
	case d.parallel > 0:
		d.parallel--
		s.key, s.route = d.keys[d.parallel%len(d.keys)], byParallel
	case h.Anywhere && d.IntN(2) == 0:
		s.route = pick(d, byStranger, byStranger, byFarJob, byNoKey)
		if d.IntN(2) == 0 { // a sign-up
			s.key = d.newKey
			d.newKey++
		}
	case d.IntN(20) == 0:
		d.parallel = len(d.keys)
	default:
		s.route = pick(d, byRequest, byRequest, byRequest, byUpgrade, byJob, byNeighbour)
	}
	return s
}

// addFaults gives faults to some steps, each kind in turn.
func (d *drawer) addFaults(q sequence) {
	faults := []fault{kill, kill, kill, restart, drain, back}
	d.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	for i := range len(q) / stepsPerFault {
		q[i*stepsPerFault+d.IntN(stepsPerFault)].fault = faults[i%len(faults)]
	}
}

func TestSequenceIsReadAsPrinted(t *testing.T) {
	q := draw(1, []habit{{Name: "insert", Expect: expectEqual, Anywhere: true}, {Name: "upload", Expect: expectUnmatched}})
	if read, err := parseSequence(q.String()); err != nil || !slices.Equal(read, q) {
		t.Errorf("got %v, %v; want %v", read, err, q)
	}
}
