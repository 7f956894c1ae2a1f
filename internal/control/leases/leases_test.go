package leases

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// world is a member whose clock a test sets.
type world struct {
	t     *testing.T
	now   time.Time
	table *Table
	sent  uint64
}

func newWorld(t *testing.T) *world {
	now := time.Unix(1000, 0)
	w := &world{t: t, now: now, table: New(now)}
	w.pass(api.AddressLease)
	return w
}

func (w *world) pass(d time.Duration) { w.now = w.now.Add(d) }

// claim sends claims such as "held a" and checks what is promised: each address with its holder, and the proxy that should get it next.
func (w *world) claim(proxy, claims, want string) {
	w.t.Helper()
	var list []api.AddressClaim
	for claim := range strings.SplitSeq(claims, ", ") {
		words := append(strings.Fields(claim), "")
		list = append(list, api.AddressClaim{State: api.AddressState(words[0]), Address: words[1], Next: api.ProxyID(words[2])})
	}
	var got []string
	w.sent++
	for _, promise := range w.table.Claim(w.now, api.ProxyID(proxy), api.AddressClaims{Number: w.sent, Claims: list}) {
		text := fmt.Sprintf("%s:%s", promise.Address, promise.Holder)
		if promise.Next != "" {
			text += ">" + string(promise.Next)
		}
		if promise.Promised != (promise.Holder == api.ProxyID(proxy)) {
			w.t.Errorf("%+v", promise)
		}
		got = append(got, text)
	}
	if text := strings.Join(got, " "); text != want {
		w.t.Errorf("%s %s: %s, want %s", proxy, claims, text, want)
	}
}

func TestOneHolderAtATime(t *testing.T) {
	w := newWorld(t)
	w.claim("p1", "wanted a", "a:p1")
	w.claim("p2", "wanted a", "a:p1")
	w.pass(api.AddressLease - time.Millisecond)
	w.claim("p2", "held a", "a:p1")
	w.claim("p1", "held a", "a:p1")
	w.pass(api.AddressLease - time.Millisecond)
	w.claim("p2", "wanted a", "a:p1")
	w.pass(time.Millisecond)
	w.claim("p2", "wanted a", "a:p2")
	w.claim("p1", "held a", "a:p2")
}

// After a start or a change of the voters, only a holder gets a promise.
func TestPause(t *testing.T) {
	w := newWorld(t)
	w.table.Pause(w.now)
	w.claim("p1", "wanted a, held b", "a: b:p1")
	w.pass(api.AddressLease)
	w.claim("p1", "wanted a, held b", "a:p1 b:p1")
}

// A release that arrives after a newer claim does not end its promise.
func TestLateRelease(t *testing.T) {
	w := newWorld(t)
	w.claim("p1", "wanted a", "a:p1")
	w.sent -= 2
	w.claim("p1", "released a", "a:p1")
	w.sent++
	w.claim("p2", "wanted a", "a:p1")
	w.claim("p1", "released a", "a:")
	w.claim("p2", "wanted a", "a:p2")
}

// A process that leaves an address to its successor leaves it on the interface: no other proxy gets it before it has vanished.
func TestReleaseToSuccessor(t *testing.T) {
	w := newWorld(t)
	w.claim("p1", "wanted a", "a:p1")
	w.claim("p1", "released a p1", "a:")
	w.pass(api.AddressLease - time.Millisecond)
	w.claim("p2", "wanted a", "a:")
	w.pass(time.Millisecond)
	w.claim("p2", "wanted a", "a:p2")
}

func TestRelease(t *testing.T) {
	w := newWorld(t)
	w.claim("p1", "wanted a", "a:p1")
	w.claim("p2", "wanted a", "a:p1")
	w.claim("p3", "wanted a", "a:p1")
	w.claim("p2", "released a", "a:p1")
	w.claim("p1", "released a p3", "a:")
	w.claim("p2", "wanted a", "a:")
	w.claim("p3", "wanted a", "a:p3")
	w.claim("p3", "released a p1", "a:")
	w.pass(CandidateTimeout / 2)
	w.claim("p2", "wanted a", "a:p2") // p1 has not come for it
	w.sent += 10
	w.claim("p2", "released a", "a:")
	w.sent -= 5
	w.claim("p2", "wanted a", "a:") // it was sent earlier
	w.sent += 5
	w.claim("p2", "wanted a", "a:p2")
}

// Free addresses are spread, and a proxy that comes later gets its share, one address after another.
func TestSpread(t *testing.T) {
	w := newWorld(t)
	w.claim("p1", "wanted a, wanted b, wanted c, wanted d", "a:p1 b:p1 c:p1 d:p1")
	w.claim("p2", "wanted a, wanted b, wanted c, wanted d", "a:p1 b:p1 c:p1 d:p1")
	w.claim("p1", "held a, held b, held c, held d", "a:p1 b:p1 c:p1 d:p1>p2")
	w.claim("p1", "released d p2", "d:")
	w.claim("p2", "wanted d", "d:p2")
	w.claim("p1", "held a, held b, held c", "a:p1 b:p1 c:p1>p2")
	w.claim("p1", "released c p2", "c:")
	w.claim("p2", "held d, wanted c", "d:p2 c:p2")
	w.claim("p1", "held a, held b", "a:p1 b:p1")

	w.pass(api.AddressLease)
	w.claim("p3", "wanted a, wanted b", "a:p3 b:p3")
}

func TestForget(t *testing.T) {
	w := newWorld(t)
	w.claim("p1", "wanted a", "a:p1")
	if at := w.table.NextEnd(w.now, []api.AddressClaim{{Address: "a"}}); !at.Equal(w.now.Add(api.AddressLease)) {
		t.Errorf("the promise ends at %v", at)
	}
	w.pass(time.Minute)
	w.claim("p2", "wanted b", "b:p2")
	if len(w.table.addresses) != 1 || len(w.table.claimants) != 1 {
		t.Errorf("%+v", w.table)
	}
}
