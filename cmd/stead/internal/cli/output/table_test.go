package output

import (
	"bytes"
	"slices"
	"testing"
)

func TestSortTable(t *testing.T) {
	f := func(by string, cells, want []string) {
		t.Helper()
		sorted := Table{Header: []string{"OTHER", "VALUE"}}
		for _, cell := range cells {
			sorted.Add("", cell)
		}
		if err := sorted.Sort(by); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, row := range sorted.Rows {
			got = append(got, row[1])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q sorted by %s: %q, want %q", cells, by, got, want)
		}
	}
	f("value", []string{"n10", "n9", "", "n1"}, []string{"n1", "n9", "n10", "-"})
	f("-value", []string{"n9", "", "n10"}, []string{"n10", "n9", "-"})
	f("value", []string{"9.5 %", "10.1 %", "0 %"}, []string{"0 %", "9.5 %", "10.1 %"})
	f("value", []string{"1m2s ago", "900ms ago", "5s ago"}, []string{"900ms ago", "5s ago", "1m2s ago"})
	f("", []string{"b", "a"}, []string{"b", "a"})
}

func TestTable(t *testing.T) {
	var out bytes.Buffer
	listed := Table{Header: []string{"ID", "SLOTS", "NOTE"}}
	listed.Add("n1", 1365, "")
	listed.Add("a-longer-id", 2, "x")
	if err := listed.Write(&out); err != nil {
		t.Fatal(err)
	}
	const want = "ID           SLOTS  NOTE\n" +
		"n1           1365   -\n" +
		"a-longer-id  2      x\n"
	if out.String() != want {
		t.Errorf("printed\n%swant\n%s", out.String(), want)
	}
}
