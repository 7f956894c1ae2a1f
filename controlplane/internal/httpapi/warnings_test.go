package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/testkit/fakelog"
)

// TestWarningsOutlastHistory: a held node remains a warning after its change has left the history.
func TestWarningsOutlastHistory(t *testing.T) {
	log := fakelog.New(t, fakelog.Founding())
	node := log.Apply(ringstate.Register{Registration: api.Registration{ID: "n1", Address: "127.0.0.1:80", OnDown: api.OnDownReset}}).Node
	log.Apply(ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: node.Session, Status: api.NodeDown}}})
	log.Apply(ringstate.Hold{Changes: []api.ChangeID{log.State().History().NewestChange()}})
	expect := func(want string) {
		t.Helper()
		if got := warnings(log.State()); len(got) != 1 || !strings.HasPrefix(got[0], want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect(fmt.Sprintf("change %d (expire n1) is held", log.State().History().NewestChange()))
	for i := range 1100 {
		log.Apply(ringstate.Register{Registration: api.Registration{ID: "n2", Address: fmt.Sprintf("127.0.0.1:%d", 1000+i%2), StoreID: "0123456789abcdef0123456789abcdef", Boot: uint64(i + 1)}})
	}
	expect("node n1 is held")
}
