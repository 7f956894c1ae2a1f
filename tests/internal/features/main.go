// Command features prints the flag -run with which CI chooses among the short tests of tests/e2e: some for each feature, and the others of
// those features whose source or tests have changed since a commit.
//
//	features COMMIT
//
// To bound CI's time, at most othersMax others run, first those of the features with the most changed lines. The command names the features
// that it leaves to `make test-all`.
package main

import (
	"cmp"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

const othersMax = 60

func main() {
	log.SetFlags(0)
	log.SetPrefix("features: ")
	if len(os.Args) != 2 {
		log.Fatal("usage: features COMMIT")
	}
	tests, err := shortTests(".")
	if err != nil {
		log.Fatal(err)
	}
	changes, err := changedLines(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	chosen, left := choose(features, tests, changes, othersMax)
	if len(left) > 0 {
		log.Printf("these have changed too, and only `make test-processes` runs all their tests: %s", strings.Join(left, ", "))
	}
	fmt.Printf("-run=^Test(%s)$\n", strings.Join(chosen, "|"))
}

// changedLines returns how many lines of each file differ from a commit. A file that Git cannot compare has one.
func changedLines(since string) (map[string]int, error) {
	git := exec.Command("git", "diff", "--numstat", "--no-renames", "-z", since, "--")
	git.Stderr = os.Stderr
	output, err := git.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot compare the source with %s: %w", since, err)
	}
	changes := make(map[string]int)
	for entry := range strings.FieldsFuncSeq(string(output), func(r rune) bool { return r == 0 }) {
		fields := strings.SplitN(entry, "\t", 3)
		added, _ := strconv.Atoi(fields[0])
		removed, _ := strconv.Atoi(fields[1])
		changes[fields[2]] = max(added+removed, 1)
	}
	return changes, nil
}

// choose returns the tests to run, and the changed features of which some tests have found no room. tests are by the path of their file.
func choose(features map[string]feature, tests map[string][]string, changes map[string]int, room int) (chosen, left []string) {
	changed := make(map[string]int)
	for name, f := range features {
		chosen = append(chosen, strings.Fields(f.always)...)
		for file, lines := range changes {
			if f.hasTestFile(file) || f.hasSource(file) {
				changed[name] += lines
			}
		}
	}
	byLines := func(a, b string) int { return cmp.Or(changed[b]-changed[a], cmp.Compare(a, b)) }
	for _, name := range slices.SortedFunc(maps.Keys(changed), byLines) {
		others := slices.DeleteFunc(features[name].among(tests), func(test string) bool { return slices.Contains(chosen, test) })
		if len(others) > room {
			left = append(left, name)
			continue
		}
		chosen = append(chosen, others...)
		room -= len(others)
	}
	slices.Sort(chosen)
	return chosen, left
}
