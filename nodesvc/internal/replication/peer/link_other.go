//go:build !linux

package peer

import "net"

// setSocketOptions does nothing: urgent frames wait for the data that the kernel has buffered.
func setSocketOptions(net.Conn) {}

// linkOf returns nothing: bulk frames are written as fast as the kernel takes them.
func linkOf(net.Conn) (l link, known bool) { return l, false }
