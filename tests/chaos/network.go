//go:build chaos

package chaos

import (
	"fmt"
	"os"

	"github.com/stead-io/stead/tests/internal/hosts"
)

// Network gives each process a network namespace, as its host. A router in the run's own namespace connects them. It sends
// packets from one host to another through a relay, which delays them and can lose or keep them. Connections between the run
// itself and the hosts are not disturbed.
type Network struct {
	hosts map[string]host
	relay *relay
}

// Settings of the kernel that make a namespace a router for packets that the relay returns.
var routerSettings = map[string]string{
	"/proc/sys/net/ipv4/ip_forward":             "1",
	"/proc/sys/net/ipv4/conf/all/rp_filter":     "0",
	"/proc/sys/net/ipv4/conf/default/rp_filter": "0",
}

// relayTable is the routing table that leads to the relay.
const relayTable = "90"

// NewNetwork makes the namespaces.
func NewNetwork(names []string) (*Network, error) {
	for path, value := range routerSettings {
		if err := os.WriteFile(path, []byte(value), 0o644); err != nil {
			return nil, fmt.Errorf("cannot make a router: %w", err)
		}
	}
	relay, err := openRelay()
	if err != nil {
		return nil, err
	}
	n := &Network{hosts: map[string]host{}, relay: relay}
	err = hosts.IP("",
		"link set lo up",
		"link set "+relayDevice+" up txqueuelen 10000",
		"route add default dev "+relayDevice+" table "+relayTable)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		n.hosts[name] = host(i + 1)
		if err := n.join(name); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// join makes the namespace of a process and connects it to the router.
func (n *Network) join(name string) error {
	link, router := "to-"+name, n.router(name)
	err := hosts.IP("",
		"netns add "+name,
		"link add "+link+" type veth peer name eth0 netns "+name,
		"addr add "+router+"/24 dev "+link,
		"link set "+link+" up",
		"rule add pref 100 iif "+link+" lookup "+relayTable)
	if err != nil {
		return err
	}
	return hosts.IP(name,
		"addr add "+n.Address(name)+"/24 dev eth0",
		"link set eth0 up",
		"link set lo up",
		"route add default via "+router)
}

// Address returns the IP address of a process.
func (n *Network) Address(name string) string { return fmt.Sprintf("10.90.%d.2", n.hosts[name]) }

func (n *Network) router(name string) string { return fmt.Sprintf("10.90.%d.1", n.hosts[name]) }

// direction is one of the two directions between two processes.
type direction struct{ from, to string }

// both returns both directions between a process and others.
func both(name string, others []string) (ways []direction) {
	for _, other := range others {
		if other != name {
			ways = append(ways, direction{name, other}, direction{other, name})
		}
	}
	return ways
}

// Cut silently drops all packets in these directions.
func (n *Network) Cut(ways []direction) { n.cut(ways, +1) }

// Heal undoes Cut.
func (n *Network) Heal(ways []direction) { n.cut(ways, -1) }

func (n *Network) cut(ways []direction, by int) {
	n.relay.change(func(t *traffic) [][]byte {
		for _, way := range ways {
			t.cut(n.path(way), by)
		}
		return nil
	})
}

// Keep keeps all packets in these directions, for Release to deliver. Packets that end connections are lost.
func (n *Network) Keep(ways []direction) {
	n.relay.change(func(t *traffic) [][]byte {
		for _, way := range ways {
			t.keep(n.path(way))
		}
		return nil
	})
}

// Release undoes Keep.
func (n *Network) Release(ways []direction) {
	n.relay.change(func(t *traffic) (released [][]byte) {
		for _, way := range ways {
			released = append(released, t.release(n.path(way))...)
		}
		return released
	})
}

func (n *Network) path(way direction) path { return path{n.hosts[way.from], n.hosts[way.to]} }
