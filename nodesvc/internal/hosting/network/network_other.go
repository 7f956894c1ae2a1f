//go:build !linux

package network

import (
	"errors"
	"net"
	"syscall"
)

var errLinux = errors.New("a network for each program needs Linux")

func socketPair() ([2]int, error) { return [2]int{}, errLinux }

func (*reaperSockets) replaceSocket(string, string, syscall.RawConn) error { return errLinux }

func (*reaperSockets) replaceByTransparent(string, string, syscall.RawConn) error { return errLinux }

func (*reaperSockets) replaceByBound(string, string, syscall.RawConn) error { return errLinux }

func (*Network) openLowPorts() error { return errLinux }

func (*Network) addRoutes() error { return errLinux }

func (*Network) divertConnections() error { return errLinux }

func (*Network) hasClosed(*net.TCPConn) bool { return false }
