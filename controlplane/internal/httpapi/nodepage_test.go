package httpapi

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestNodePage(t *testing.T) {
	var nodes []*ringstate.Node
	for i := range 9 {
		node := &ringstate.Node{Registration: api.Registration{ID: api.NodeID(fmt.Sprintf("n%d", i)), Zone: string(rune('a' + i%3)), Address: "10.0.0.1:80"}, Status: api.NodeUp}
		if i == 4 || i == 7 {
			node.Status = api.NodeDown
		}
		nodes = append(nodes, node)
	}
	f := func(query string, total int, want ...string) {
		t.Helper()
		values, err := url.ParseQuery(query)
		if err != nil {
			t.Fatal(err)
		}
		page, problem := parseNodePage(values)
		if problem != nil {
			t.Fatalf("%s: %v", query, problem)
		}
		found, all := page.of(nodes)
		var got []string
		for _, node := range found {
			got = append(got, string(node.Registration.ID))
		}
		if !slices.Equal(got, want) || all != total {
			t.Errorf("%s: %q of %d, want %q of %d", query, got, all, want, total)
		}
	}
	f("", 9, "n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8")
	f("limit=2", 9, "n0", "n1")
	f("limit=2&after=n1", 9, "n2", "n3")
	f("limit=2&after=n11", 9, "n2", "n3") // a node that has been removed since
	f("after=n8", 9)
	f("status=down", 2, "n4", "n7")
	f("match=a&limit=2", 3, "n0", "n3")
	f("match=n8", 1, "n8")
	f("match=10.0.0.1&after=n7", 9, "n8")
	f("match=x", 0)
	for _, query := range []url.Values{{"limit": {"0"}}, {"limit": {"many"}}, {"status": {"lost"}}} {
		if _, problem := parseNodePage(query); problem == nil {
			t.Errorf("%v is accepted", query)
		}
	}
}
