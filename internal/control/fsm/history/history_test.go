package history

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestEditsOfPlans(t *testing.T) {
	f := func(edit, want string) {
		t.Helper()
		if kind, node := parseEdit(edit); kind+" "+node != want {
			t.Errorf("%q is of kind %q and about %q", edit, kind, node)
		}
	}
	f("add n9", "register n9")
	f("weight n2=3", "weight n2")
	f("pin slot 94 to n1", "pin n1")
	f("replicas=3", "settings ")
}

// TestDataChangeWithoutKeys: readers, and the nodes that write the archive, get nothing of a command's arguments and errors.
func TestDataChangeWithoutKeys(t *testing.T) {
	f := func(cause, result, want string) {
		t.Helper()
		change := &Change{Kind: api.ChangeKindData, Words: cause, Detail: result, Finished: 1}
		archived := State{changes: changeLog{list: []*Change{change}}}.ForArchive().changes.list[0]
		for _, shown := range []api.Change{change.API(), archived.ForOperators()} {
			if got := shown.Cause + ": " + shown.Detail; got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		if shown := change.ForOperators(); shown.Cause != cause || shown.Detail != result {
			t.Errorf("operators get %+v", shown)
		}
	}
	f("keys create acme", `changed 0 keys; failed: key "acme": it exists`, "keys create: failed")
	f("keys exec acme -- sh", "exit code 1; failed", "keys exec: failed")
	f("alarms delete --key acme", "deleted 1 alarm", "alarms delete: ended")
	f("import --sqlite acme/{key}.db", "imported 1 database, replaced 0", "import: ended")
	f("imports.example is repaired", "acme too", "change of data: ended")
}
