package kept

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/nodecall"
)

// filesAt returns the files of a text such as "a@1 b@2", with their paths and seconds. A path that ends with ? has no whole copy.
func filesAt(text string) (files []api.KeptFile) {
	for word := range strings.FieldsSeq(text) {
		name, seconds, _ := strings.Cut(word, "@")
		after, _ := time.ParseDuration(seconds + "s")
		name, isUnusable := strings.CutSuffix(name, "?")
		file := api.KeptFile{Name: word, File: api.EncodeKey([]byte(name)), Time: time.Unix(0, 0).Add(after).UTC(), Version: api.KeptOfReplicas}
		if isUnusable {
			file.Version = api.KeptUnusable
		}
		files = append(files, file)
	}
	return files
}

func TestCheckOneDeletion(t *testing.T) {
	f := func(list, wantWindow string, wanted ...string) {
		t.Helper()
		deleted := filesAt(list)
		chosen, err := chooseDeleted(deleted, wanted)
		if err != nil {
			t.Fatal(err)
		}
		err = checkOneDeletion(deleted, chosen, wanted)
		since, until, isRefused := strings.Cut(wantWindow, " ")
		seconds, _ := strconv.ParseFloat(until, 64) // 0 if nothing is refused
		want := fmt.Sprintf("--since 1970-01-01T00:00:%sZ --until 1970-01-01T00:00:%012.9fZ", since, seconds)
		advice := exit.NextStep(err)
		if (err != nil) != isRefused || isRefused != strings.Contains(advice, want) {
			t.Errorf("%s: got %v and %q, want %q", list, err, advice, wantWindow)
		}
	}
	f("log@10 table@10", "")
	f("log@10 table@10 log@20", "10 10")
	f("log@10 table@10 log@10.25", "10 10")
	f("old@01 log@10 index@10.5 table@10.5 new@15 log@20 newer@25", "01 15") // a slow rm
	f("log@01 old@01 log@10 index@10 table@10 new@15", "10 15")              // the program has replaced its log earlier
	f("log@01 index@10 table@10 log@10.5", "")
	f("lock@09 lock@10 table@10", "")
	f("session@01 lock@05 lock@10 table@10", "")
	f("log@10 table@10 log@20 table@20", "")
	f("d/@10 d/a@10 d/@20 d/b@20", "")
	f("log@10 table@10 log@20", "", "log")
	f("log@10 table@10 log@20", "", "table", "log@20")
}

func TestCheckFree(t *testing.T) {
	chosen := filesAt("log@1 table@1")
	chosen[0].Version = nodecall.KeptReplaced
	f := func(flags deletedFlags, wantRefusal bool, wanted ...string) {
		t.Helper()
		if err := flags.checkFree(chosen, wanted); (err != nil) != wantRefusal {
			t.Errorf("%+v, %q: %v", flags, wanted, err)
		}
	}
	f(deletedFlags{}, true)
	f(deletedFlags{}, true, "log", "table")
	f(deletedFlags{}, false, "log@1", "table")
	f(deletedFlags{replaces: true}, false)
}

func TestCheckAllUsable(t *testing.T) {
	f := func(list string, wantRefusal bool) {
		t.Helper()
		kept := filesAt(list)
		chosen, err := chooseKept(kept, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := checkAllUsable(kept, chosen); (err != nil) != wantRefusal {
			t.Errorf("%s: %v", list, err)
		}
	}
	f("log@100 table@100", false)
	f("log@100 table?@101", true)
	f("table?@99 log@100", true)
	f("table?@1 log@100 index?@200", false)
	f("log?@99 log@100", false)
}
