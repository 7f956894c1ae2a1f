package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/stead-io/stead/tests/tier"
)

const (
	module = "github.com/stead-io/stead/"
	// lineMax is far more than an event has: go test splits long output.
	lineMax = 1 << 20
	// examplesMax is how many tests are named for each reason to leave them out.
	examplesMax = 3
	// messagesMax is how many messages of a failed test are repeated.
	messagesMax = 5
)

var (
	// logLine is the first line of what t.Log or t.Skip prints.
	logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)
	endLine = regexp.MustCompile(`^\s*--- (PASS|SKIP): `)
)

// event is a line of `go test -json`; see `go doc test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// outcome is what a package's tests have done so far.
type outcome struct {
	output   []event
	actions  map[string]string  // by test: "pass", "fail" or "skip". A test that has not ended has none.
	hasEnded map[string]bool    // by test: its last line is printed
	runs     map[string]bool    // by test: it has begun, and does not wait for its turn
	inner    map[string]float64 // by test: the seconds of its subtests
}

// options are the flags.
type options struct {
	complete bool
	short    bool
	times    io.Writer
	skipped  io.Writer
}

type report struct {
	options
	out      io.Writer
	running  map[string]*outcome // by package
	counts   map[string]int      // of tests, by action, or "long" for those that -short has skipped
	leftOut  map[string][]string // tests, by reason
	failures []string            // tests, or packages that have failed outside of their tests
	messages []string            // of failed tests: the logs of their processes bury them
	cached   int                 // packages whose results are from the test cache
}

func run(events io.Reader, out io.Writer, with options) error {
	r := report{options: with, out: out, running: map[string]*outcome{}, counts: map[string]int{}, leftOut: map[string][]string{}}
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, lineMax)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			e.Output = lines.Text() + "\n"
		}
		r.add(e)
	}
	for _, name := range slices.Sorted(maps.Keys(r.running)) { // go test was interrupted
		r.endPackage(name, "fail")
	}
	r.printSummary()
	switch {
	case lines.Err() != nil:
		return fmt.Errorf("cannot read the output of go test: %w", lines.Err())
	case len(r.failures) > 0:
		return fmt.Errorf("failed: %.2000s", strings.Join(r.failures, " "))
	case r.counts["pass"] == 0:
		return errors.New("no test has run")
	case r.complete && len(r.leftOut) > 0:
		return errors.New("no test may be left out")
	}
	return nil
}

func (r *report) add(e event) {
	if e.Package == "" { // from the compiler or the go command
		fmt.Fprint(r.out, e.Output)
		return
	}
	if r.running[e.Package] == nil {
		r.running[e.Package] = &outcome{
			actions: map[string]string{}, hasEnded: map[string]bool{}, runs: map[string]bool{}, inner: map[string]float64{},
		}
	}
	switch o := r.running[e.Package]; e.Action {
	case "run", "cont", "pause":
		o.runs[e.Test] = e.Action != "pause"
	case "output":
		if o.hasEnded[e.Test] { // go test gives a panic or a timeout to the test that has printed last
			e.Test = ""
		} else if e.Test != "" && endLine.MatchString(e.Output) {
			o.hasEnded[e.Test] = true
		}
		o.output = append(o.output, e)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e.Package, e.Action)
		} else if e.Action != "pass" || o.actions[e.Test] == "" { // a test that runs again in a process of its own ends twice
			o.actions[e.Test] = e.Action
			r.noteTime(e, o)
		}
	}
}

// noteTime writes how long a test took. The time that go test prints leaves out parallel subtests.
func (r *report) noteTime(end event, o *outcome) {
	seconds := max(end.Elapsed, o.inner[end.Test])
	o.inner[o.parentOf(end.Test)] += seconds
	if r.times != nil && end.Action != "skip" {
		fmt.Fprintf(r.times, "%.2f %s %s\n", seconds, strings.TrimPrefix(end.Package, module), end.Test)
	}
}

// parentOf returns the test that has started a subtest, or ".". The subtest's own name may have slashes.
func (o *outcome) parentOf(test string) string {
	for {
		test = path.Dir(test)
		if _, exists := o.runs[test]; exists || test == "." {
			return test
		}
	}
}

func (r *report) endPackage(name, action string) {
	o := r.running[name]
	delete(r.running, name)
	for test, runs := range o.runs {
		if runs && o.actions[test] == "" && action == "fail" {
			o.actions[test] = "fail"
			r.messages = append(r.messages, fmt.Sprintf("%s.%s: it has not ended: it hangs, or the test program has crashed\n", path.Base(name), test))
		}
	}
	failedBefore := len(r.failures)
	for _, test := range slices.Sorted(maps.Keys(o.actions)) {
		if r.short && o.isLong(test) {
			r.counts["long"]++
			continue
		}
		r.counts[o.actions[test]]++
		switch o.actions[test] {
		case "fail":
			r.failures = append(r.failures, path.Base(name)+"."+test)
			for _, message := range o.lastMessages(test, messagesMax) {
				r.messages = append(r.messages, fmt.Sprintf("%s.%s: %.300s\n", path.Base(name), test, message))
			}
		case "skip":
			reason := append(o.lastMessages(test, 1), "no reason is given")[0]
			r.leftOut[reason] = append(r.leftOut[reason], path.Base(name)+"."+test)
			if r.skipped != nil {
				outermost, _, _ := strings.Cut(test, "/")
				fmt.Fprintf(r.skipped, "./%s %s\n", strings.TrimPrefix(name, module), outermost)
			}
		}
	}
	if action == "fail" && len(r.failures) == failedBefore { // it does not compile, or has left a goroutine
		r.counts["fail"]++
		r.failures = append(r.failures, name)
	}
	if action == "fail" {
		r.printFailed(o)
	} else {
		r.printPassed(o)
	}
}

// printFailed prints the output of a package that has failed, except that of its good tests.
func (r *report) printFailed(o *outcome) {
	for _, e := range o.output {
		isBad := o.actions[e.Test] == "" || o.actions[e.Test] == "fail"
		if isBad && !strings.HasPrefix(e.Output, "=== ") {
			fmt.Fprint(r.out, e.Output)
		}
	}
}

// printPassed prints the last line of a package whose tests have run just now.
func (r *report) printPassed(o *outcome) {
	for _, e := range o.output {
		if e.Test != "" || !strings.HasPrefix(e.Output, "ok ") {
			continue
		}
		if strings.Contains(e.Output, "(cached)") {
			r.cached++
		} else {
			fmt.Fprint(r.out, e.Output)
		}
	}
}

// isLong reports whether tier.Long has skipped a test.
func (o *outcome) isLong(test string) bool {
	return o.actions[test] == "skip" && slices.Contains(o.lastMessages(test, 1), tier.LongReason)
}

// lastMessages returns the first lines of the last messages of a test. It leaves out logs, whose headings begin with dashes.
func (o *outcome) lastMessages(test string, count int) (messages []string) {
	for _, e := range o.output {
		if match := logLine.FindStringSubmatch(e.Output); e.Test == test && match != nil && !strings.HasPrefix(match[1], "--- ") {
			messages = append(messages, match[1])
		}
	}
	return messages[max(0, len(messages)-count):]
}

func (r *report) printSummary() {
	fmt.Fprint(r.out, strings.Join(r.messages, ""))
	for _, reason := range slices.Sorted(maps.Keys(r.leftOut)) {
		tests := r.leftOut[reason]
		names := strings.Join(tests[:min(len(tests), examplesMax)], ", ")
		if len(tests) > examplesMax {
			names += fmt.Sprintf(" and %d more", len(tests)-examplesMax)
		}
		fmt.Fprintf(r.out, "left out: %s (%s)\n", reason, names)
	}
	if r.cached > 0 {
		fmt.Fprintf(r.out, "packages that have not changed since they passed: %d\n", r.cached)
	}
	if r.counts["long"] > 0 {
		fmt.Fprintf(r.out, "long tests, which `make test-all` runs: %d\n", r.counts["long"])
	}
	fmt.Fprintf(r.out, "Go: %d passed, %d failed, %d skipped\n", r.counts["pass"], r.counts["fail"], r.counts["skip"])
}
