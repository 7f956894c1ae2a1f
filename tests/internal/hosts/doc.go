// Package hosts simulates hosts at a distance for tests: network namespaces, and a network between them that delays
// packets and can lose them. Boot starts a machine with its own systemd.
//
// It needs Linux, root, iproute2 and TUN devices. Everything is made in namespaces of the test's own, which disappear with
// it; the machine's network and mounts stay as they are.
package hosts
