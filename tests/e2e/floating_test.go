//go:build e2e && linux

package e2e

import (
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/floating"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/tier"
)

// TestFloatingAddresses: two proxies have one floating address each. When one of them stops, hangs or is killed, the other one has both.
// No address is ever on two hosts.
func TestFloatingAddresses(t *testing.T) {
	tier.Long(t)
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	segment, err := hosts.NewSegment("p1", "p2", "p3")
	if err != nil {
		t.Skip(err)
	}
	f := &floatingTest{t: t, Cluster: floating.Start(t, segment)}
	first, _ := segment.Free(1)
	_, second := segment.Free(2)
	for _, prefix := range []netip.Prefix{first, second} {
		watch, err := floating.NewWatch(prefix.Addr(), "p1", "p2")
		if err != nil {
			t.Fatal(err)
		}
		defer watch.Close()
		f.watches = append(f.watches, watch)
	}
	flags := []string{"--vip", first.String() + "," + second.String(), "--vip-interface", "eth0"}
	f.StartProxy("p1", flags...)
	f.StartProxy("p2", flags...)
	f.awaitSpread()

	f.replace("p1")
	f.refuse("p3", first)

	f.Proxies["p2"].Stop()
	f.awaitBoth("p1")
	f.Proxies["p2"].Start()
	f.awaitSpread()

	f.Proxies["p2"].Pause()
	f.awaitBoth("p1")
	f.Proxies["p2"].Signal(syscall.SIGCONT)
	f.awaitSpread()

	f.Proxies["p2"].Kill()
	f.awaitBoth("p1")
	for i, watch := range f.watches {
		if counts, err := watch.Counts(); counts.Two > 0 || err != nil {
			t.Errorf("address %d was on two hosts: %+v %v", i+1, counts, err)
		}
	}
}

type floatingTest struct {
	*floating.Cluster
	t       *testing.T
	watches []*floating.Watch // one for each address
}

// awaitSpread waits until each proxy has one address.
func (f *floatingTest) awaitSpread() {
	f.t.Helper()
	f.Await("each proxy to have one address", func() bool {
		holders := slices.Concat(f.watches[0].Holders(), f.watches[1].Holders())
		slices.Sort(holders)
		return slices.Equal(holders, []string{"p1", "p2"})
	})
}

func (f *floatingTest) awaitBoth(host string) {
	f.t.Helper()
	f.Await(host+" to have both addresses", func() bool {
		return !slices.ContainsFunc(f.watches, func(w *floating.Watch) bool { return !slices.Equal(w.Holders(), []string{host}) })
	})
}

// replace has another process take over from a proxy. Its address stays.
func (f *floatingTest) replace(host string) {
	f.t.Helper()
	watch := f.watches[slices.IndexFunc(f.watches, func(w *floating.Watch) bool { return slices.Equal(w.Holders(), []string{host}) })]
	before, _ := watch.Counts()
	group := f.Proxies[host].PID()
	f.t.Cleanup(func() { _ = syscall.Kill(-group, syscall.SIGKILL) }) // the new process is in it
	f.Proxies[host].Signal(syscall.SIGUSR2)
	f.awaitLog(host, "this proxy has a floating address now", 2)
	if after, _ := watch.Counts(); after.None > before.None {
		f.t.Errorf("%s did not have its address at %d moments while a new process took over", host, after.None-before.None)
	}
}

// refuse starts a proxy on a host that has one of the addresses permanently.
func (f *floatingTest) refuse(host string, address netip.Prefix) {
	f.t.Helper()
	if err := hosts.IP(host, "addr add "+address.String()+" dev eth0"); err != nil {
		f.t.Fatal(err)
	}
	proxy := f.StartProxy(host, "--vip", address.String(), "--vip-interface", "eth0")
	f.awaitLog(host, "is configured on this host already", 1)
	proxy.Stop()
	if err := hosts.IP(host, "addr del "+address.String()+" dev eth0"); err != nil {
		f.t.Fatal(err)
	}
}

func (f *floatingTest) awaitLog(host, text string, times int) {
	f.t.Helper()
	f.Await(host+` to log "`+text+`"`, func() bool { return strings.Count(f.Proxies[host].Output(), text) >= times })
}
