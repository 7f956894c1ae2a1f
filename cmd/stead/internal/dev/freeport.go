package dev

import (
	"fmt"
	"math/rand/v2"
	"os"
)

const (
	// portLowest is higher than the ports of most known services, and those of tests/cluster.
	portLowest = 15_000
	// programsLowest is the first port that a sidecar gives to a key's program, which could take it while a server restarts.
	programsLowest = 20_000
	// outgoingLowest is the default for the first port of outgoing connections. On Linux it is 32768, in RFC 6335 49152.
	outgoingLowest = 32_768
	// portSpan is the minimum number of ports to choose from.
	portSpan = 1_000
)

// portRangeFile has the first and the last port that Linux uses for outgoing connections.
const portRangeFile = "/proc/sys/net/ipv4/ip_local_port_range"

// proposePort returns a port that may be free. If it is not, call proposePort again. It avoids the ports that the kernel uses for outgoing
// connections: such a connection could take the port before the server listens on it.
func proposePort() int {
	limit := outgoingLowest
	if content, err := os.ReadFile(portRangeFile); err == nil {
		limit = firstOutgoingPort(string(content))
	}
	return portLowest + rand.IntN(min(limit, programsLowest)-portLowest)
}

// firstOutgoingPort returns the first port of outgoing connections, or the default if too few ports are below it.
func firstOutgoingPort(content string) int {
	var first, last int
	if _, err := fmt.Sscan(content, &first, &last); err != nil || first < portLowest+portSpan {
		return outgoingLowest
	}
	return min(first, 65_536)
}
