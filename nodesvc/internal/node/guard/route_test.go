package guard

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
)

// FuzzReadRoute checks that any headers give either a problem or the slot of the key they contain.
func FuzzReadRoute(f *testing.F) {
	view := testring.View(f, 1, 1, "n0")
	f.Add("acme", "3", "5")
	f.Add("%00%FF", "", "0")
	f.Add("a+b", "65536", "18446744073709551615")
	f.Fuzz(func(t *testing.T, key, slot, epoch string) {
		header := http.Header{api.HeaderKey: {key}, api.HeaderSlot: {slot}, api.HeaderEpoch: {epoch}}
		route, problem := readRoute(&http.Request{Header: header}, view, nil)
		if problem != nil {
			if problem.Status != 400 {
				t.Fatalf("status %d", problem.Status)
			}
			return
		}
		if route.Slot != view.Slot(route.Key) || api.EncodeKey(route.Key) != key || fmt.Sprint(route.Slot) != strings.TrimLeft(slot[:len(slot)-1], "0")+slot[len(slot)-1:] {
			t.Fatalf("%q %q %q read as %+v", key, slot, epoch, route)
		}
	})
}
