package network

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const resolverPath = "/etc/resolv.conf"

// These are from resolv.conf(5).
const (
	serversMax                   = 3
	timeoutDefault, timeoutMax   = 5, 30 // seconds
	attemptsDefault, attemptsMax = 2, 5
)

// resolver asks the machine's name servers as the machine's C library does.
type resolver struct {
	servers  []netip.AddrPort
	timeout  time.Duration // after which the next server is asked
	attempts int
	passed   []string // the lines that a program's own file needs too
}

func machineResolver() resolver {
	text, _ := os.ReadFile(resolverPath) // without the file, the defaults hold
	return parseResolver(string(text))
}

func parseResolver(text string) resolver {
	r := resolver{timeout: timeoutDefault * time.Second, attempts: attemptsDefault}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		switch words[0] {
		case "nameserver":
			address, err := netip.ParseAddr(words[1])
			if err == nil && len(r.servers) < serversMax {
				r.servers = append(r.servers, netip.AddrPortFrom(address, dnsPort))
			}
		case "options":
			r.takeOptions(words[1:])
			r.passed = append(r.passed, strings.Join(words, " "))
		case "domain", "search":
			r.passed = append(r.passed, strings.Join(words, " "))
		}
	}
	if len(r.servers) == 0 {
		r.servers = []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:53")}
	}
	return r
}

func (r *resolver) takeOptions(options []string) {
	for _, option := range options {
		name, value, _ := strings.Cut(option, ":")
		number, err := strconv.Atoi(value)
		switch {
		case err != nil:
		case name == "timeout":
			r.timeout = time.Duration(min(max(number, 1), timeoutMax)) * time.Second
		case name == "attempts":
			r.attempts = min(max(number, 1), attemptsMax)
		}
	}
}

// ResolverFile returns an /etc/resolv.conf for a program that does not see the machine's.
func ResolverFile() []byte { return machineResolver().file() }

// file names one server, which stands for all of the machine's. So the program must wait for it as long as for all of these.
func (r resolver) file() []byte {
	lines := append([]string{"nameserver 127.0.0.53"}, r.passed...)
	if len(r.servers) > 1 {
		lines = append(lines, fmt.Sprint("options timeout:", min(int(r.roundTime().Seconds()), timeoutMax)))
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

// roundTime is how long it takes to try each server once.
func (r resolver) roundTime() time.Duration { return time.Duration(len(r.servers)) * r.timeout }

// from returns the resolver for a query to an address. A program that reads the machine's file goes through the servers itself, and must
// not wait again for those that it has given up.
func (r resolver) from(address netip.Addr) resolver {
	if first := slices.IndexFunc(r.servers, func(server netip.AddrPort) bool { return server.Addr() == address }); first > 0 {
		r.servers = slices.Concat(r.servers[first:], r.servers[:first])
	}
	return r
}

// reply is the result of asking one server.
type reply struct {
	server   netip.AddrPort
	response []byte
	err      error
}

// ask returns the first response that settles a query, or else the last one. It asks the next server when one has failed, or has been
// silent for the timeout. A late response still counts.
func (r resolver) ask(ctx context.Context, network string, query []byte) (response []byte, err error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	// The C library also takes a response to its first attempt during a later one.
	ctx, cancel := context.WithTimeout(ctx, r.roundTime()+time.Duration(r.attempts-1)*r.timeout)
	defer cancel()
	replies := make(chan reply, len(r.servers))
	var asked int
	var silence <-chan time.Time
	askNext := func() {
		if asked == len(r.servers) {
			return
		}
		server := r.servers[asked]
		asked, silence = asked+1, time.After(r.timeout)
		asking.Go(func() {
			response, err := exchange(ctx, network, server, query)
			replies <- reply{server, response, err}
		})
	}
	askNext()
	for ended := 0; ended < asked; {
		select {
		case <-silence:
			askNext()
		case got := <-replies:
			ended++
			if got.err != nil {
				err = got.err
			} else if settles(got.response) {
				return got.response, nil
			} else {
				response = got.response
			}
			if got.server == r.servers[asked-1] {
				askNext()
			}
		}
	}
	if response != nil {
		return response, nil
	}
	return nil, err
}

// settles reports whether a response says something about a name, and not only that its server cannot help. See RFC 1035, section 4.1.1.
func settles(response []byte) bool {
	const serverFailure, notImplemented, refused = 2, 4, 5
	if len(response) < headerSize {
		return false
	}
	code := response[3] & 0x0f
	isAuthority, isRecursive := response[2]&0x04 != 0, response[3]&0x80 != 0
	isTruncated, hasAnswers := response[2]&0x02 != 0, response[6]|response[7] != 0
	if code == 0 {
		return isAuthority || isRecursive || isTruncated || hasAnswers
	}
	return code != serverFailure && code != notImplemented && code != refused
}

func exchange(ctx context.Context, network string, server netip.AddrPort, query []byte) ([]byte, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, server.String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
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
