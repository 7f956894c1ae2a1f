// Package nameserver is a DNS server for tests. Its answers can change, and it can stop answering.
package nameserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
)

const (
	headerSize = 12
	typeA      = 1
	typeAAAA   = 28
)

// Server answers queries for A and AAAA records over UDP.
type Server struct {
	conn *net.UDPConn

	mu        sync.Mutex
	hosts     map[string][]netip.Addr
	isSilent  bool
	isSilent6 bool // does not answer queries for AAAA records
	ignored   map[string]bool
	clients   []net.Conn
	isClosed  bool
	answered  map[string]chan struct{} // by name; closed after the first answer with an IPv4 address
}

// Start starts a server on 127.0.0.53 that runs until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	return StartOn(t, 0)
}

// StartOn starts a server on a port of 127.0.0.53. It is 53 for the resolvers of most programs.
func StartOn(t testing.TB, port int) *Server {
	t.Helper()
	return StartAt(t, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 53}), uint16(port)))
}

// StartAt starts a server at an address.
func StartAt(t testing.TB, address netip.AddrPort) *Server {
	t.Helper()
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(address))
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{conn: conn, hosts: make(map[string][]netip.Addr), answered: make(map[string]chan struct{})}
	var serving sync.WaitGroup
	serving.Go(s.serve)
	t.Cleanup(func() {
		s.closeClients()
		_ = conn.Close()
		serving.Wait()
	})
	return s
}

// Set sets the addresses of a name. Without addresses the name does not exist.
func (s *Server) Set(name string, addresses ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.hosts, name)
	for _, address := range addresses {
		s.hosts[name] = append(s.hosts[name], netip.MustParseAddr(address))
	}
	if s.answered[name] == nil {
		s.answered[name] = make(chan struct{})
	}
}

// Answered returns a channel that is closed once the server has returned an IPv4 address of a name that was set.
func (s *Server) Answered(name string) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answered[name]
}

// Silence makes the server ignore all queries.
func (s *Server) Silence() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isSilent = true
}

// Ignore makes the server ignore all queries for these names.
func (s *Server) Ignore(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ignored == nil {
		s.ignored = make(map[string]bool)
	}
	for _, name := range names {
		s.ignored[name] = true
	}
}

// SilenceIPv6 makes the server ignore queries for AAAA records.
func (s *Server) SilenceIPv6() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isSilent6 = true
}

// Resolver returns a resolver that uses only this server. Queries end with the test; package net would wait for their timeout.
func (s *Server) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.isClosed {
			return nil, net.ErrClosed
		}
		conn, err := new(net.Dialer).DialContext(ctx, "udp", s.conn.LocalAddr().String())
		if err == nil {
			s.clients = append(s.clients, conn)
		}
		return conn, err
	}}
}

func (s *Server) closeClients() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	for _, conn := range s.clients {
		_ = conn.Close()
	}
}

func (s *Server) serve() {
	buffer := make([]byte, 1500)
	for {
		n, from, err := s.conn.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return
		}
		if response := s.respond(buffer[:n]); response != nil {
			_, _ = s.conn.WriteToUDPAddrPort(response, from)
		}
	}
}

// respond returns the response to a query (RFC 1035, section 4.1), or nil if there is none.
func (s *Server) respond(query []byte) []byte {
	end := headerSize
	var labels []string
	for end < len(query) && query[end] != 0 {
		next := end + 1 + int(query[end])
		if next >= len(query) {
			return nil
		}
		labels = append(labels, string(query[end+1:next]))
		end = next
	}
	end += 5 // the empty label, type and class
	if end > len(query) {
		return nil
	}
	kind := binary.BigEndian.Uint16(query[end-4:])
	s.mu.Lock()
	defer s.mu.Unlock()
	name := strings.Join(labels, ".")
	if s.isSilent || s.isSilent6 && kind == typeAAAA || s.ignored[name] {
		return nil
	}
	addresses, exists := s.hosts[name]
	records, count := records(addresses, kind)
	if count > 0 && kind == typeA {
		s.markAnswered(name)
	}
	response := bytes.Clone(query[:end])
	response[2], response[3] = 0x85, 0x80 // a response, authoritative, recursion available
	if !exists {
		response[3] |= 3 // NXDOMAIN
	}
	copy(response[4:], []byte{0, 1, 0, count, 0, 0, 0, 0})
	return append(response, records...)
}

func (s *Server) markAnswered(name string) {
	select {
	case <-s.answered[name]:
	default:
		close(s.answered[name])
	}
}

// records returns the addresses of a type as resource records for the name in the question.
func records(addresses []netip.Addr, kind uint16) (records []byte, count byte) {
	for _, address := range addresses {
		if address.Is4() && kind == typeA || address.Is6() && kind == typeAAAA {
			data := address.AsSlice()
			records = append(records, 0xc0, headerSize, 0, byte(kind), 0, 1, 0, 0, 0, 5, 0, byte(len(data)))
			records = append(records, data...)
			count++
		}
	}
	return records, count
}
