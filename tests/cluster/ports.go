package cluster

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"syscall"
	"testing"
)

const (
	// Browsers refuse some lower ports. Higher ones go to `stead dev`, keys' programs and outgoing connections, which know of no reservation.
	portMin, portEnd = 10_100, 15_000
	// portAttempts is how many ports are tried to find a free one.
	portAttempts = 100
)

// FreeAddress is a loopback address on which no process listens.
func FreeAddress(t testing.TB) string {
	t.Helper()
	return FreeAddressOn(t, "127.0.0.1")
}

// FreeAddressOn is a host:port of the given host on which no process listens. No other test gets it while this one
// runs, not even one of another test program, and no outgoing connection uses it.
func FreeAddressOn(t testing.TB, host string) string {
	t.Helper()
	for range portAttempts {
		port := portMin + rand.IntN(portEnd-portMin)
		address := net.JoinHostPort(host, strconv.Itoa(port))
		if reserve(t, port) && bindable(address) {
			return address
		}
	}
	t.Fatalf("no port of %s is free after %d attempts", host, portAttempts)
	return ""
}

// reserve keeps other tests from using a port. A name in the abstract namespace of Unix sockets has one holder on the
// machine, and is released when its process ends.
func reserve(t testing.TB, port int) bool {
	holder, err := net.Listen("unix", fmt.Sprintf("@stead-test-port-%d", port))
	if err != nil {
		return false
	}
	t.Cleanup(func() { holder.Close() })
	return true
}

func bindable(address string) bool {
	syscall.ForkLock.RLock() // a child that another test starts now would hold the port until its exec
	defer syscall.ForkLock.RUnlock()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	return listener.Close() == nil
}
