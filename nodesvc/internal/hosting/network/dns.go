package network

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/ipv4"
)

const (
	dnsPort      = 53
	resolverPath = "/etc/resolv.conf"
	// serversMax is how many name servers the C library uses.
	serversMax = 3
	// queriesMax is how many of a program's queries by UDP can be in progress. Further ones are dropped, and the program repeats them.
	queriesMax = 64
	// A query by UDP has at most queryMax bytes, and its response responseMax.
	queryMax, responseMax = 1232, 4096
	// serverTimeout leaves time for a second server within the 5 s for which the C library waits.
	serverTimeout = 2 * time.Second
	streamIdleMax = 10 * time.Second
)

// ResolverFile returns an /etc/resolv.conf for a program that does not see the machine's.
func ResolverFile() []byte {
	file := []byte("nameserver 127.0.0.53\n")
	for _, words := range resolverSettings() {
		if slices.Contains([]string{"domain", "search", "options"}, words[0]) {
			file = fmt.Appendln(file, strings.Join(words, " "))
		}
	}
	return file
}

// resolverSettings returns the words of the machine's settings that have a value.
func resolverSettings() (lines [][]string) {
	text, _ := os.ReadFile(resolverPath) // without the file, the defaults hold
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 {
			lines = append(lines, words)
		}
	}
	return lines
}

func nameServers() (servers []netip.AddrPort) {
	for _, words := range resolverSettings() {
		if address, err := netip.ParseAddr(words[1]); err == nil && words[0] == "nameserver" {
			servers = append(servers, netip.AddrPortFrom(address, dnsPort))
		}
	}
	if len(servers) == 0 {
		return []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:53")}
	}
	return servers[:min(len(servers), serversMax)]
}

// serveDNS has the machine's name servers answer the queries to any address. So it does not matter which server a program knows.
func (n *Network) serveDNS() error {
	config, address := net.ListenConfig{Control: n.reaper.replaceSocket}, fmt.Sprint(":", dnsPort)
	socket, err := config.ListenPacket(n.open, "udp4", address)
	if err != nil {
		return err
	}
	context.AfterFunc(n.open, func() { _ = socket.Close() })
	packets := ipv4.NewPacketConn(socket)
	if err := packets.SetControlMessage(ipv4.FlagDst, true); err != nil {
		return err
	}
	n.running.Go(func() { n.answerPackets(packets) })
	return n.listen(config, "tcp4", address, n.answerStream)
}

func (n *Network) answerPackets(packets *ipv4.PacketConn) {
	for n.open.Err() == nil {
		query := make([]byte, queryMax)
		size, arrival, client, err := packets.ReadFrom(query)
		if err != nil || arrival == nil || n.take(n.queries) != nil {
			continue
		}
		n.running.Go(func() {
			defer n.give(n.queries)
			if response, err := n.resolve("udp", query[:size]); err == nil {
				_, _ = packets.WriteTo(response, &ipv4.ControlMessage{Src: arrival.Dst}, client) // the program may have left
			}
		})
	}
}

func (n *Network) answerStream(inner *net.TCPConn) {
	for {
		_ = inner.SetDeadline(time.Now().Add(streamIdleMax))
		query, err := readFramed(inner)
		if err != nil {
			return
		}
		response, err := n.resolve("tcp", query)
		if err != nil || writeFramed(inner, response) != nil {
			return
		}
	}
}

// resolve returns the response of the first server that has one. It passes on only queries: a server may accept updates from the machine.
func (n *Network) resolve(network string, query []byte) (response []byte, err error) {
	const headerSize, responseAndOpcode = 12, 0xf8
	if len(query) < headerSize || query[2]&responseAndOpcode != 0 {
		return nil, errors.New("the message is no query")
	}
	for _, server := range nameServers() {
		if response, err = exchange(n.open, network, server, query); err == nil {
			return response, nil
		}
	}
	if n.open.Err() == nil {
		n.config.Report(fmt.Errorf("the machine's name servers have not answered a query: %w", err))
	}
	return nil, err
}

func exchange(ctx context.Context, network string, server netip.AddrPort, query []byte) ([]byte, error) {
	deadline := time.Now().Add(serverTimeout)
	dialer := net.Dialer{Deadline: deadline}
	conn, err := dialer.DialContext(ctx, network, server.String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetDeadline(deadline)
	if network == "tcp" {
		if err := writeFramed(conn, query); err != nil {
			return nil, err
		}
		return readFramed(conn)
	}
	if _, err := conn.Write(query); err != nil {
		return nil, err
	}
	response := make([]byte, responseMax)
	size, err := conn.Read(response)
	return response[:size], err
}

// readFramed reads a message that follows its length, as in RFC 1035, section 4.2.2.
func readFramed(stream io.Reader) ([]byte, error) {
	var size uint16
	if err := binary.Read(stream, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	message := make([]byte, size)
	_, err := io.ReadFull(stream, message)
	return message, err
}

func writeFramed(stream io.Writer, message []byte) error {
	_, err := stream.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
	return err
}
