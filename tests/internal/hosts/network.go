//go:build linux

package hosts

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Network connects hosts, each of which is a network namespace. The test itself is connected too, without delay, as if
// it ran beside every host. A network lasts until the process ends.
type Network struct {
	number    int
	roundTrip time.Duration // between two hosts
	jitter    time.Duration // the most by which a round trip is longer or shorter
	hosts     []*host       // first the test
	delayed   []delayed     // packets on their way, by time
}

// test is the index of the host that is the test itself.
const test = 0

type host struct {
	name    string
	address netip.Addr
	file    *os.File // of the TUN device, so that it stays open
	device  int      // the descriptor of file
	cut     atomic.Bool
	last    map[int]time.Time // when the last packet to another host arrives
	in, out link
}

// delayed is a packet that arrives at a time.
type delayed struct {
	at     time.Time
	to     int
	packet []byte
}

const (
	packetMax  = 1 << 16 // bytes
	packetsMax = 64      // of a host, before other hosts have their turn
)

// NewNetwork makes a network and its hosts. Its number, from 1 to 255, distinguishes it from other networks of the test.
func NewNetwork(number int, roundTrip, jitter time.Duration, names ...string) (*Network, error) {
	n := &Network{number: number, roundTrip: roundTrip, jitter: jitter}
	for _, name := range append([]string{""}, names...) {
		if err := n.add(name); err != nil {
			return nil, err
		}
	}
	go n.carry()
	return n, nil
}

// add makes a host and its namespace. The name "" stands for the test, which has a namespace already.
func (n *Network) add(name string) error {
	number := len(n.hosts) + 1
	link := fmt.Sprintf("far%d-%d", n.number, number)
	file, err := OpenDevice(link)
	if err != nil {
		return err
	}
	h := &host{name: name, address: netip.AddrFrom4([4]byte{10, 91, byte(n.number), byte(number)}), file: file, device: int(file.Fd()), last: map[int]time.Time{}}
	n.hosts = append(n.hosts, h)
	if err := unix.SetNonblock(h.device, true); err != nil {
		return fmt.Errorf("cannot delay packets: %w", err)
	}
	namespace := ""
	if name != "" {
		namespace = n.Namespace(name)
		if err := IP("", "netns add "+namespace, "link set "+link+" netns "+namespace); err != nil {
			return err
		}
	}
	return IP(namespace, "link set lo up", fmt.Sprintf("addr add %s/24 dev %s", h.address, link), "link set "+link+" up txqueuelen 5000")
}

// Namespace is the name of a host's network namespace.
func (n *Network) Namespace(name string) string { return fmt.Sprintf("far%d-%s", n.number, name) }

func (n *Network) host(name string) *host {
	return n.hosts[slices.IndexFunc(n.hosts, func(h *host) bool { return h.name == name })]
}

// Address is the IP address of a host.
func (n *Network) Address(name string) string { return n.host(name).address.String() }

// Command returns a program with arguments that runs another one on a host.
func (n *Network) Command(name string, args ...string) (path string, all []string) {
	return "ip", append([]string{"netns", "exec", n.Namespace(name)}, args...)
}

// Cut loses all packets from and to a host, without a sign to either side, until Heal.
func (n *Network) Cut(name string) { n.host(name).cut.Store(true) }

// Heal undoes Cut.
func (n *Network) Heal(name string) { n.host(name).cut.Store(false) }

// Narrow limits how many bytes per second a host receives from others, and how many it sends to them. 0: no limit.
func (n *Network) Narrow(name string, bytesPerSecond int64) {
	h := n.host(name)
	h.in.rate.Store(bytesPerSecond)
	h.out.rate.Store(bytesPerSecond)
}

// Passed returns how many bytes a host has received and sent since Narrow was called.
func (n *Network) Passed(name string) int64 {
	h := n.host(name)
	return h.in.passed.Load() + h.out.passed.Load()
}

// carry takes packets from host to host. One thread does it for all of them, because each further one would have to wait
// for its turn on a busy machine.
func (n *Network) carry() {
	Prioritize()
	var polled []unix.PollFd
	for _, h := range n.hosts {
		polled = append(polled, unix.PollFd{Fd: int32(h.device), Events: unix.POLLIN})
	}
	buffer := make([]byte, packetMax)
	for {
		_, _ = unix.Ppoll(polled, n.deliver(), nil) // if a signal interrupts it, the next one waits
		for i, h := range n.hosts {
			for range packetsMax {
				size, err := unix.Read(h.device, buffer)
				if err != nil {
					break // there are no more
				}
				n.send(i, buffer[:size])
			}
		}
	}
}

// send sends a packet of a host on its way. Packets between two hosts arrive in order.
func (n *Network) send(from int, packet []byte) {
	to := n.destination(packet)
	switch {
	case to < 0 || n.hosts[from].cut.Load():
	case from == test || to == test:
		n.hosts[to].receive(packet)
	default:
		sent, passed := n.hosts[from].out.pass(time.Now(), len(packet))
		if passed {
			sent, passed = n.hosts[to].in.pass(sent, len(packet))
		}
		if !passed {
			return
		}
		delay := (n.roundTrip + time.Duration((2*rand.Float64()-1)*float64(n.jitter))) / 2
		at, last := sent.Add(delay), n.hosts[from].last
		if at.Before(last[to]) {
			at = last[to]
		}
		last[to] = at
		i, _ := slices.BinarySearchFunc(n.delayed, at, func(d delayed, at time.Time) int { return cmp.Or(d.at.Compare(at), -1) })
		n.delayed = slices.Insert(n.delayed, i, delayed{at, to, slices.Clone(packet)})
	}
}

// deliver delivers the packets whose time has come, and returns the time until the next one; nil if there is none.
func (n *Network) deliver() *unix.Timespec {
	for len(n.delayed) > 0 {
		next := n.delayed[0]
		if wait := time.Until(next.at); wait > 0 {
			timeout := unix.NsecToTimespec(wait.Nanoseconds())
			return &timeout
		}
		n.delayed = n.delayed[1:]
		n.hosts[next.to].receive(next.packet)
	}
	return nil
}

func (h *host) receive(packet []byte) {
	if !h.cut.Load() {
		_, _ = unix.Write(h.device, packet) // a network may lose packets
	}
}

// destination returns the index of the host to which an IPv4 packet goes, or -1.
func (n *Network) destination(packet []byte) int {
	if len(packet) < 20 || packet[0]>>4 != 4 {
		return -1
	}
	address := netip.AddrFrom4([4]byte(packet[16:20]))
	return slices.IndexFunc(n.hosts, func(h *host) bool { return h.address == address })
}
