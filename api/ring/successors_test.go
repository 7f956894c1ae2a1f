package ring_test

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api/ring"
)

func TestOrderFollowers(t *testing.T) {
	f := func(nodes, rows string, fixed int, want string) {
		t.Helper()
		w := world{replicas: 3}
		for node := range strings.FieldsSeq(nodes) {
			if err := w.setNode(node[:1], []string{"weight=" + node[1:]}); err != nil {
				t.Fatal(err)
			}
		}
		for _, letter := range strings.ReplaceAll(rows, " ", "") {
			w.current = append(w.current, indexOf(letter))
		}
		hasChanged := ring.OrderFollowers(w.current, 3, w.nodes, func(slot ring.Slot) bool { return int(slot) >= fixed })
		var got []string
		for slot := range w.slots() {
			got = append(got, w.letters(w.current, slot))
		}
		if strings.Join(got, " ") != want || hasChanged != (want != rows) {
			t.Errorf("%s with %s: got %v and %v, want %s", rows, nodes, got, hasChanged, want)
		}
	}
	f("a1 b1 c1", "abc abc bac bca cab cba", 0, "acb abc bac bca cab cba")
	f("a1 b1 c1", "abc abc bac bca cab cba", 1, "abc acb bac bca cab cba")
	f("a1 b1 c1", "abc abc bac bca cab cba", 2, "abc abc bac bca cab cba")
	f("b1 c1", "abc abc bac bca cab cba", 0, "acb abc bac bca cab cba")    // a is down
	f("a1 b0 c1", "abc abc cba cab", 0, "acb acb cab cab")                 // b is kept for pinned keys
	f("b1 c1 d1", "abc abc acd", 0, "acb abc adc")                         // b is relieved by way of c
	f("a1 b1 c1", "ab- ab- ba- ba- ca- ca-", 0, "ab- ab- ba- ba- ca- ca-") // there is no choice
}
