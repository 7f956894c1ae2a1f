package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

// TestTable: each short test belongs to one feature, and the table names only what exists.
func TestTable(t *testing.T) {
	tests, err := shortTests(root)
	if err != nil {
		t.Fatal(err)
	}
	for file := range tests {
		owners := slices.DeleteFunc(slices.Sorted(maps.Keys(features)), func(name string) bool { return !features[name].hasTestFile(file) })
		if len(owners) != 1 {
			t.Errorf("%s must belong to one feature of table.go, and belongs to %q", file, owners)
		}
	}
	all := slices.Concat(slices.Collect(maps.Values(tests))...)
	for name, f := range features {
		for test := range strings.FieldsSeq(f.always) {
			if !slices.Contains(all, test) {
				t.Errorf("%s: there is no short test Test%s", name, test)
			}
		}
		for pattern := range strings.FieldsSeq(f.files) {
			if files, _ := filepath.Glob(filepath.Join(root, e2e, pattern+"_test.go")); len(files) == 0 {
				t.Errorf("%s: no file matches %s", name, pattern)
			}
		}
		for dir := range strings.FieldsSeq(f.source) {
			if _, err := os.Stat(filepath.Join(root, dir)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestChoose(t *testing.T) {
	table := map[string]feature{
		"alarms": {always: "A", files: "alarm*", source: "node/alarms"},
		"jobs":   {always: "J", files: "jobs", source: "node/jobs"},
	}
	tests := map[string][]string{e2e + "alarms_test.go": {"A", "A2"}, e2e + "alarmsqueue_test.go": {"A3"}, e2e + "jobs_test.go": {"J", "J2"}}
	f := func(changes map[string]int, room int, want, wantLeft string) {
		t.Helper()
		chosen, left := choose(table, tests, changes, room)
		if strings.Join(chosen, " ") != want || strings.Join(left, " ") != wantLeft {
			t.Errorf("%v: chose %q and left %q, want %q and %q", changes, chosen, left, want, wantLeft)
		}
	}
	f(nil, 9, "A J", "")
	f(map[string]int{"node/alarms/queue/queue.go": 1}, 9, "A A2 A3 J", "")
	f(map[string]int{"node/alarmsother/a.go": 1, "node/alarms/a_test.go": 1}, 9, "A J", "")
	f(map[string]int{e2e + "jobs_test.go": 1}, 9, "A J J2", "")
	f(map[string]int{"node/alarms/a.go": 9, "node/jobs/j.go": 5}, 2, "A A2 A3 J", "jobs")
	f(map[string]int{"node/alarms/a.go": 5, "node/jobs/j.go": 9}, 2, "A J J2", "alarms")
}
