//go:build linux

package hosts

import (
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
)

// Segment connects hosts by Ethernet, with a bridge of the kernel as the switch. Each host is a network namespace with an interface
// eth0. The test itself is connected too. A process can have one segment, which lasts until the process ends.
type Segment struct{ names []string }

// Direction is that of the packets which Cut loses.
type Direction int

// The directions.
const (
	Both Direction = iota
	Received
	Sent
)

const segmentBridge = "switch"

// segmentSubnets are those in which each host has an address. The test has the first one.
var segmentSubnets = []string{"10.92.0.%d", "fd92::%d"}

// NewSegment makes a segment and its hosts.
func NewSegment(names ...string) (*Segment, error) {
	lines := []string{"link set lo up", "link add " + segmentBridge + " type bridge", "link set " + segmentBridge + " up"}
	if err := IP("", append(lines, addressLines(1, segmentBridge)...)...); err != nil {
		return nil, err
	}
	for i, name := range names {
		// Between the host and the switch is another bridge. Packets that it loses leave no error on the host.
		err := IP("", "netns add "+name,
			fmt.Sprintf("link add wire-%s type bridge", name),
			fmt.Sprintf("link set wire-%s up", name),
			fmt.Sprintf("link add to-%s type veth peer name eth0 netns %s", name, name),
			fmt.Sprintf("link set to-%s up master wire-%s", name, name),
			fmt.Sprintf("link add from-%s type veth peer name port-%s", name, name),
			fmt.Sprintf("link set from-%s up master wire-%s", name, name),
			fmt.Sprintf("link set port-%s up master %s", name, segmentBridge))
		if err == nil {
			err = IP(name, append([]string{"link set lo up", "link set eth0 up"}, addressLines(i+2, "eth0")...)...)
		}
		if err != nil {
			return nil, err
		}
	}
	return &Segment{names}, nil
}

func addressLines(host int, device string) []string {
	return []string{
		fmt.Sprintf("addr add "+segmentSubnets[0]+"/24 dev %s", host, device),
		fmt.Sprintf("addr add "+segmentSubnets[1]+"/64 dev %s nodad", host, device),
	}
}

// Address is the IPv4 address of a host. The name "" stands for the test.
func (s *Segment) Address(name string) string {
	return fmt.Sprintf(segmentSubnets[0], slices.Index(s.names, name)+2)
}

// Free returns addresses that no host has, with the lengths of their subnets' prefixes.
func (s *Segment) Free(number int) (v4, v6 netip.Prefix) {
	v4 = netip.MustParsePrefix(fmt.Sprintf(segmentSubnets[0]+"/24", 100+number))
	return v4, netip.MustParsePrefix(fmt.Sprintf(segmentSubnets[1]+"/64", 100+number))
}

// Command returns a program with arguments that runs another one on a host.
func (s *Segment) Command(name string, args ...string) (path string, all []string) {
	return "ip", append([]string{"netns", "exec", name}, args...)
}

// Cut loses the packets that a host receives or sends, without a sign to either side, until Heal.
func (s *Segment) Cut(name string, direction Direction) error {
	var err error
	if direction != Sent {
		err = queue("to-"+name, "pfifo limit 0")
	}
	if direction != Received {
		err = errors.Join(err, queue("from-"+name, "pfifo limit 0"))
	}
	return err
}

// Heal undoes Cut.
func (s *Segment) Heal(name string) error {
	return errors.Join(queue("to-"+name, "noqueue"), queue("from-"+name, "noqueue"))
}

// queue sets the queue of packets that leave through a device. One of length 0 loses all.
func queue(device, kind string) error {
	args := strings.Fields("qdisc replace dev " + device + " root " + kind)
	if output, err := exec.Command("tc", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot change the queue of %s: %w: %s", device, err, output)
	}
	return nil
}
