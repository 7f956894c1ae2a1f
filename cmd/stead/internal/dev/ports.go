package dev

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
)

const loopback = "127.0.0.1"

// portTries is the maximum number of ports that are tried.
const portTries = 50

// ports reserves ports of loopback addresses. It keeps them open until release, and claimed until close, so that no port is used twice.
type ports struct {
	alwaysFree bool // do not use the preferred ports
	held       []io.Closer
	claims     []io.Closer
}

// pick reserves the preferred TCP port if it is free, otherwise another one, and returns its address.
func (p *ports) pick(preferred int) (address string, err error) {
	addresses, err := p.pickAll([]string{loopback}, preferred, bindTCP)
	if err != nil {
		return "", fmt.Errorf("cannot reserve a port: %w", err)
	}
	return addresses[0], nil
}

// pickBoth reserves a port for TCP and UDP.
func (p *ports) pickBoth(preferred int) (address string, err error) {
	addresses, err := p.pickAll([]string{loopback}, preferred, bindBoth)
	if err != nil {
		return "", fmt.Errorf("cannot reserve a port for UDP and TCP: %w", err)
	}
	return addresses[0], nil
}

// pickCommon reserves the same TCP port on all hosts. It fails if the loopback interface does not have all of these addresses.
func (p *ports) pickCommon(hosts []string, preferred int) (addresses []string, err error) {
	return p.pickAll(hosts, preferred, bindTCP)
}

// pickAll reserves a port on all hosts: the preferred one if possible, otherwise another one.
func (p *ports) pickAll(hosts []string, preferred int, bind bind) (addresses []string, err error) {
	if !p.alwaysFree {
		if addresses, err = p.reserve(hosts, preferred, bind); err == nil {
			return addresses, nil
		}
	}
	for range portTries {
		if addresses, err = p.reserve(hosts, proposePort(), bind); err == nil {
			return addresses, nil
		}
	}
	return nil, err
}

// reserve reserves a port on all hosts, or on none.
func (p *ports) reserve(hosts []string, port int, bind bind) (addresses []string, err error) {
	claim, err := claimPort(port)
	if err != nil {
		return nil, err
	}
	before := len(p.held)
	for _, host := range hosts {
		held, err := bind(host, port)
		p.held = append(p.held, held...)
		if err != nil {
			taken := &ports{held: p.held[before:]}
			p.held = p.held[:before]
			return nil, errors.Join(err, taken.release(), claim.Close())
		}
		addresses = append(addresses, net.JoinHostPort(host, strconv.Itoa(port)))
	}
	p.claims = append(p.claims, claim)
	return addresses, nil
}

// bind opens a port of a host and returns its sockets.
type bind func(host string, port int) (held []io.Closer, err error)

func bindTCP(host string, port int) ([]io.Closer, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return nil, err
	}
	return []io.Closer{listener}, nil
}

func bindBoth(host string, port int) ([]io.Closer, error) {
	held, err := bindTCP(host, port)
	if err != nil {
		return nil, err
	}
	packets, err := net.ListenPacket("udp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return held, err
	}
	return append(held, packets), nil
}

// release closes the ports, so that the processes can open them.
func (p *ports) release() error {
	err := closeAll(p.held)
	p.held = nil
	return err
}

// close lets other clusters pick the ports.
func (p *ports) close() error {
	err := errors.Join(p.release(), closeAll(p.claims))
	p.claims = nil
	return err
}

func closeAll(sockets []io.Closer) (err error) {
	for _, socket := range sockets {
		err = errors.Join(err, socket.Close())
	}
	return err
}
