package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// beatProxies sends the beats of proxies p1 to pN to the leader until stop is called.
func (c *cluster) beatProxies(count int) (stop func()) {
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			if leader := c.leader(); leader != nil {
				for i := range count {
					_ = leader.first.beats.ProxyBeat(api.ProxyID(fmt.Sprintf("p%d", i+1)), proxyBeat(i, false), time.Now())
				}
			}
			select {
			case <-done:
				return
			case <-time.After(api.ProxyBeatInterval):
			}
		}
	}()
	return func() {
		close(done)
		<-ended
	}
}

func proxyBeat(i int, leaving bool) api.ProxyBeat {
	return api.ProxyBeat{Address: fmt.Sprintf("127.0.0.%d:80", 11+i), Leaving: leaving}
}

// statuses describes a member's roster.
func statuses(member *Member) string {
	text := ""
	if roster := member.first.roster.Roster(); roster != nil {
		for _, item := range roster.Proxies {
			text += string(item.ID) + "=" + item.Status + " "
		}
	}
	return text
}

// awaitRoster waits until every member that runs knows the same roster.
func (c *cluster) awaitRoster(want string) {
	c.t.Helper()
	wait.For(c.t, "the roster "+want, func() bool { return c.hasRoster(want) })
}

func (c *cluster) hasRoster(want string) bool {
	return !slices.ContainsFunc(c.members[:], func(member *Member) bool { return member != nil && statuses(member) != want })
}

// TestRosterOnEveryMember: followers learn of every change. A new leader lists all proxies of the previous one. Without a
// leader, members keep the last roster.
func TestRosterOnEveryMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t)
	index := c.leading().first.local.State().Index
	stop := c.beatProxies(2)
	c.awaitRoster("p1=up p2=up ")
	wait.For(t, "p3 to be up on every member", func() bool {
		_ = c.leading().first.beats.ProxyBeat("p3", proxyBeat(2, false), time.Now()) // fails if leadership changes at the same time
		return c.hasRoster("p1=up p2=up p3=up ")
	})
	c.awaitRoster("p1=up p2=up p3=down ")
	if now := c.leading().first.local.State().Index; now != index {
		t.Errorf("the log grew from %d to %d, but beats and rosters must not be written to it", index, now)
	}

	follower := c.follower()
	before := follower.first.roster.Roster().Mark
	wait.For(t, "the new leader's roster", func() bool {
		_ = c.leading().first.members.Transfer(string(follower.first.local.ID())) // fails if leadership changes at the same time
		return follower.first.local.IsLeader() && follower.first.roster.Roster().Mark.Term > before.Term
	})
	for deadline := time.Now().Add(2 * api.ProxyDownAfter); time.Now().Before(deadline); <-time.After(5 * time.Millisecond) {
		for _, member := range c.members {
			if got := len(member.first.roster.Roster().Proxies); got != 3 {
				t.Fatalf("after a change of leader %s lists %d proxies: %s", member.first.local.ID(), got, statuses(member))
			}
		}
	}
	c.awaitRoster("p1=up p2=up p3=down ")
	stop()

	for i, member := range c.members {
		if member == follower {
			continue
		}
		c.stop(i)
	}
	wait.For(t, "the leader's tasks to end", func() bool { return follower.first.local.leading.Load() == nil })
	frozen := statuses(follower)
	<-time.After(2 * api.ProxyDownAfter)
	if got := statuses(follower); got != frozen {
		t.Errorf("without a leader the roster changed from %q to %q", frozen, got)
	}
}

// TestSilentProxyOutlastsTheMembers: in mode none, a drain must know of it.
func TestSilentProxyOutlastsTheMembers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := clusterOfState(t, api.StateNone)
	stop := c.beatProxies(1)
	for i := range c.members {
		wait.For(t, "the saved list", func() bool { return len(newRosterFile(c.config(i).DataDir, slog.Default()).load()) == 1 })
	}
	stop()
	for i := range c.members {
		c.stop(i)
	}
	for i := range c.members {
		c.start(i)
	}
	c.awaitRoster("p1=down ")
}

func (c *cluster) follower() *Member {
	for _, member := range c.members {
		if member != nil && !member.first.local.IsLeader() {
			return member
		}
	}
	c.t.Fatal("there is no follower")
	return nil
}

// TestNameservers: the DNS of every member has all members as name servers, and the addresses of the proxies.
func TestNameservers(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	stop := c.beatProxies(2)
	defer stop()
	for _, member := range c.members {
		asked := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, member.DNSAddr())
		}}
		wait.For(t, "three name servers", func() bool {
			servers, err := asked.LookupNS(t.Context(), "proxy.stead.")
			return err == nil && len(servers) == 3
		})
		wait.For(t, "the name server's address and the proxies'", func() bool {
			host, err := asked.LookupHost(t.Context(), "c2.ns.proxy.stead.")
			proxies, err2 := asked.LookupHost(t.Context(), "proxy.stead.")
			return errors.Join(err, err2) == nil && len(host) == 1 && len(proxies) == 2
		})
	}
}

// TestRosterEndpoint tests the request with which members get the roster from the leader.
func TestRosterEndpoint(t *testing.T) {
	t.Parallel()
	l := newLone(t, nil)
	if problem := l.first.beats.ProxyBeat("p1", proxyBeat(0, false), time.Now()); problem != nil {
		t.Fatal(problem)
	}
	var roster api.Roster
	if status := call(t, l.Member, "GET", "/v1/roster", nil, &roster); status != http.StatusOK || roster.Mark.Number == 0 {
		t.Fatalf("got %d %+v", status, roster)
	}
	f := func(query string, want int) {
		t.Helper()
		if status := call(t, l.Member, "GET", "/v1/roster?after="+query, nil, nil); status != want {
			t.Errorf("?after=%s: got %d, want %d", query, status, want)
		}
	}
	f("1", http.StatusBadRequest)
	f("x-1", http.StatusBadRequest)
	f("1-1-1", http.StatusBadRequest)
	f("0-9", http.StatusOK)
}

func TestOlderRostersAreIgnored(t *testing.T) {
	holder := newRosterHolder()
	f := func(term, number uint64, want string) {
		t.Helper()
		holder.UpdateRoster(api.Roster{Mark: api.RosterVersion{Term: term, Number: number}})
		if got := holder.current.Load().Mark.String(); got != want {
			t.Errorf("after %d-%d the newest is %s, want %s", term, number, got, want)
		}
	}
	f(2, 5, "2-5")
	f(2, 4, "2-5")
	f(1, 9, "2-5")
	f(2, 6, "2-6")
	f(3, 1, "3-1")
}
