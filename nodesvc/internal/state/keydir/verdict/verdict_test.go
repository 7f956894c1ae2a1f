package verdict

import (
	"slices"
	"strings"
	"testing"
)

// In each row, a column has the values to which the row applies, or * for all. The first row that applies to some facts has their action.
const table = `
unwritten,asleep  *          *              *             *          *       *    store-wins
*                 deleted    database       logging       *          *       *    store-wins
*                 deleted    database       open          near,idle  *       *    store-wins
*                 deleted    *              *             *          per-key *    retain
*                 deleted    *              *             *          shared  *    replicate
*     overwritten,shortened  unsound        *             *          *       *    store-wins
*                 replaced   unsound        *             idle       shared  *    store-wins
*                 *          emptied        open,logging  *          *       *    store-wins
*                 *          emptied        *             near,idle  shared  *    store-wins
*      overwritten,replaced  unsound-plain  open,logging  *          *       *    store-wins
*                 shortened  unsound-plain  open,logging  near,idle  shared  *    store-wins
missed            *          *              *             *          *       *    keep-copy
seen              shortened  unsound-plain  *             *          per-key *    replicate
seen              *          unsound-plain  *             *          *       *    keep-copy
seen              *          *              *             *          shared  odd  keep-copy
seen              *          *              *             *          *       *    replicate`

var columns = [...][]string{
	{"seen", "missed", "unwritten", "asleep"},
	{"overwritten", "shortened", "replaced", "deleted"},
	{"plain", "database", "emptied", "unsound", "unsound-plain"},
	{"closed", "open", "logging"},
	{"request", "near", "idle"},
	{"per-key", "shared"},
	{"usual", "odd"},
}

var actions = [...]string{Replicate: "replicate", Retain: "retain", KeepCopy: "keep-copy", StoreWins: "store-wins"}

// allFacts yields every input, with its words in the table.
func allFacts(yield func(Facts, []string) bool) {
	for number := 0; ; number++ {
		var v [len(columns)]int
		var words []string
		rest := number
		for i, values := range columns {
			v[i] = rest % len(values)
			rest /= len(values)
			words = append(words, values[v[i]])
		}
		facts := Facts{Write(v[0]), Change(v[1]), Content(v[2]), Use(v[3]), Cause(v[4]), v[5] == 1, v[6] == 1}
		if rest > 0 || !yield(facts, words) {
			return
		}
	}
}

func applies(row string, words []string) bool {
	for i, cell := range strings.Fields(row)[:len(columns)] {
		if cell != "*" && !slices.Contains(strings.Split(cell, ","), words[i]) {
			return false
		}
	}
	return true
}

func TestEveryInput(t *testing.T) {
	rows := strings.Split(strings.TrimSpace(table), "\n")
	used := make(map[int]bool)
	for facts, words := range allFacts {
		i := slices.IndexFunc(rows, func(row string) bool { return applies(row, words) })
		if i < 0 {
			t.Fatalf("no row applies to %v", words)
		}
		used[i] = true
		want := strings.Fields(rows[i])[len(columns)]
		if got := actions[Decide(facts)]; got != want {
			t.Errorf("%v: got %s, want %s", words, got, want)
		}
	}
	if len(used) != len(rows) {
		t.Errorf("only %d of %d rows decide anything", len(used), len(rows))
	}
}
