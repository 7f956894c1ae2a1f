//go:build bench

package bench

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

var (
	yearRelease  = flag.String("year-release", "6d4476a", "TestYear: the release to compare with, which must have no ledger")
	yearSnapshot = flag.String("year-snapshot", "", "TestYear: a file in which today's snapshot of the year is kept")
)

// What the history may cost in a year, beyond the release.
const (
	yearHeapMax     = 20 // MiB
	yearSnapshotMax = 25 // MB
	yearRounds      = 5
)

// TestYear feeds the state machine a year of 100 nodes with 4,096 slots and three replicas: a weekly restart of all, a daily change of a
// weight, and a million changes of data. It then checks and times questions about the first day. In turns with a release, it also starts
// from the year's snapshot and applies one more week; those figures are medians. The program is in the directory year.
func TestYear(t *testing.T) {
	release, today := buildYear(t, releaseWithYear(t)), buildYear(t, cluster.Root(t))
	if *yearSnapshot != "" {
		today.snapshot = *yearSnapshot
	}
	for _, program := range []*yearProgram{release, today} {
		program.run(t, "make")
	}
	for range yearRounds {
		release.run(t, "week")
		today.run(t, "week")
	}
	var table figures
	table.add("", *yearRelease, "today", "ratio")
	for _, name := range slices.Sorted(maps.Keys(today.figures)) {
		was, is := release.median(name), today.median(name)
		if was == 0 {
			table.add(name, "", fmt.Sprintf("%.1f", is), "")
			continue
		}
		table.add(name, fmt.Sprintf("%.1f", was), fmt.Sprintf("%.1f", is), fmt.Sprintf("%.2f", is/was))
	}
	table.print("A year of the ring's history")
	for name, most := range map[string]float64{"versions": 0, "heap, MiB": yearHeapMax, "snapshot, MB": yearSnapshotMax} {
		if more := today.median(name) - release.median(name); more > most {
			t.Errorf("%s: %.1f more than the release; at most %v are allowed", name, more, most)
		}
	}
}

// releaseWithYear returns the source of the release, with the program as f6cd4ee1 had it, except its questions. Today's
// program does the same, but imports other packages.
func releaseWithYear(t *testing.T) string {
	source := cluster.SourceOf(t, *yearRelease)
	program := filepath.Join(source, "tests", "bench", "year")
	if err := os.CopyFS(program, os.DirFS(filepath.Join(cluster.SourceOf(t, "f6cd4ee", "tests/bench/year"), "tests/bench/year"))); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(program, "questions.go")); err != nil {
		t.Fatal(err)
	}
	return source
}

// yearProgram is the program, built with one version, and what it has printed.
type yearProgram struct {
	binary, snapshot string
	figures          map[string][]float64
}

func buildYear(t *testing.T, source string) *yearProgram {
	dir := t.TempDir()
	program := &yearProgram{binary: filepath.Join(dir, "year"), snapshot: filepath.Join(dir, "snapshot"), figures: make(map[string][]float64)}
	build := exec.Command("go", "build", "-C", source, "-tags", "bench", "-o", program.binary, "./tests/bench/year")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("cannot build the program in %s: %v\n%s", source, err, output)
	}
	return program
}

func (p *yearProgram) run(t *testing.T, verb string) {
	command := exec.CommandContext(t.Context(), p.binary, verb, p.snapshot)
	command.Stderr = os.Stderr
	output, err := command.Output()
	if err != nil {
		t.Fatal(err)
	}
	var printed map[string]float64
	if err := json.Unmarshal(output, &printed); err != nil {
		t.Fatal(err)
	}
	for name, value := range printed {
		p.figures[name] = append(p.figures[name], value)
	}
}

func (p *yearProgram) median(name string) float64 { return quantile(p.figures[name], 0.5) }
