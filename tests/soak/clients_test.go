//go:build e2e && linux

package soak

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/socket"
)

// visitTimeout limits one connection.
const visitTimeout = 30 * time.Second

// kinds are what clients do with a connection.
var kinds = []struct {
	name             string
	visit            func(*client)
	expectsResponses bool
}{
	{"pipelined", (*client).pipeline, true},
	{"idle", (*client).idle, true},
	{"slow sender", (*client).sendSlowly, true},
	{"slow reader", (*client).readSlowly, true},
	{"half-closed", (*client).halfClose, true},
	{"vanishing", (*client).vanish, false},
	{"silent", (*client).fallSilent, false},
	{"HTTP/2", (*client).multiplex, true},
}

type tally struct{ whole, broken atomic.Int64 }

// client visits a proxy again and again, with or without TLS.
type client struct {
	t      *testing.T
	random *rand.Rand
	proxy  *proxy
	tally  *tally
	conn   net.Conn
	reader *bufio.Reader
}

func startClients(ctx context.Context, t *testing.T, running *sync.WaitGroup, proxies []*proxy) map[string]*tally {
	tallies, seed := make(map[string]*tally), uint64(0)
	for _, kind := range kinds {
		tallies[kind.name] = new(tally)
		for i := range clientsPerKind * len(proxies) {
			seed++
			c := &client{t: t, random: rand.New(rand.NewPCG(seed, 0)), proxy: proxies[i%len(proxies)], tally: tallies[kind.name]}
			running.Go(func() {
				for sleep(ctx, c.upTo(*soakPause)) && c.connect() {
					kind.visit(c)
					_ = c.conn.Close()
				}
			})
		}
	}
	return tallies
}

func (c *client) upTo(limit time.Duration) time.Duration {
	return time.Duration(c.random.Int64N(int64(limit)))
}

func (c *client) connect() bool {
	usesTLS, address := c.random.IntN(8) == 0, c.proxy.plain
	if usesTLS {
		address = c.proxy.secure
	}
	conn, err := net.DialTimeout("tcp", address, visitTimeout)
	if err != nil {
		c.t.Error(err)
		return false
	}
	if usesTLS {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	_ = conn.SetDeadline(time.Now().Add(visitTimeout))
	c.conn, c.reader = conn, bufio.NewReader(conn)
	return true
}

// request is a request with a token of its own.
type request struct {
	*http.Request
	token string
	size  int // of the response
}

// newRequest returns a request whose bodies are mostly short.
func (c *client) newRequest() request {
	size := func() int {
		return c.random.IntN([]int{100, 100, 100, 100, 100, 100, 30 << 10, 600 << 10}[c.random.IntN(8)])
	}
	r := request{token: fmt.Sprintf("%016x", c.random.Uint64()), size: size()}
	method, upload := http.MethodGet, []byte(nil)
	if c.random.IntN(4) == 0 {
		method, upload = http.MethodPost, bodyOf(r.token, size())
	}
	url := fmt.Sprintf("https://%s/?size=%d&delay=%s", c.proxy.secure, r.size, c.upTo(20*time.Millisecond).Truncate(10*time.Millisecond))
	r.Request, _ = http.NewRequest(method, url, bytes.NewReader(upload)) // the URL is valid
	r.Header.Set(keyHeader, r.token)
	return r
}

func (r request) bytes() []byte {
	var written bytes.Buffer
	_ = r.Write(&written) // to memory
	return written.Bytes()
}

// receive reads and checks a response in HTTP/1.1. The clients do not check writes, because this fails after them.
func (c *client) receive(r request) bool {
	response, err := http.ReadResponse(c.reader, r.Request)
	return c.check(r, response, err)
}

// check counts a response, and reports whether it is whole. Even a part of it must belong to the request.
func (c *client) check(r request, response *http.Response, err error) bool {
	if err == nil {
		var body []byte
		body, err = io.ReadAll(response.Body)
		_ = response.Body.Close()
		isOwn := response.Header.Get(keyHeader) == r.token && bytes.HasPrefix(bodyOf(r.token, r.size), body) && (err != nil || len(body) == r.size)
		if response.StatusCode == http.StatusOK && !isOwn {
			c.t.Errorf("%s: the request %s for %d bytes got %d bytes for %q: %.64q", c.proxy.name, r.token, r.size, len(body), response.Header.Get(keyHeader), body)
		}
	}
	if err != nil || response.StatusCode != http.StatusOK {
		c.tally.broken.Add(1)
		return false
	}
	c.tally.whole.Add(1)
	return true
}

func (c *client) pipeline() {
	var requests []request
	var all []byte
	for range 1 + c.random.IntN(16) {
		requests = append(requests, c.newRequest())
		all = append(all, requests[len(requests)-1].bytes()...)
	}
	conn := c.conn
	go func() { _, _ = conn.Write(all) }() // it ends when the connection is closed
	for i := 0; i < len(requests) && c.receive(requests[i]); i++ {
	}
}

// idle pauses between requests for about as long as the proxy keeps a worker for a connection.
func (c *client) idle() {
	for range 8 {
		r := c.newRequest()
		_, _ = c.conn.Write(r.bytes())
		if !c.receive(r) {
			return
		}
		time.Sleep(c.upTo(400 * time.Millisecond))
	}
}

func (c *client) sendSlowly() {
	r := c.newRequest()
	for rest := r.bytes(); len(rest) > 0; time.Sleep(c.upTo(30 * time.Millisecond)) {
		n := 1 + c.random.IntN(len(rest))
		_, _ = c.conn.Write(rest[:n])
		rest = rest[n:]
	}
	c.receive(r)
}

func (c *client) readSlowly() {
	r := c.newRequest()
	r.size = c.random.IntN(6 << 20) // more than the sockets hold
	r.URL.RawQuery = fmt.Sprint("size=", r.size)
	_, _ = c.conn.Write(r.bytes())
	time.Sleep(c.upTo(2500 * time.Millisecond))
	c.receive(r)
}

func (c *client) halfClose() {
	r := c.newRequest()
	_, _ = c.conn.Write(r.bytes())
	_ = c.conn.(interface{ CloseWrite() error }).CloseWrite()
	c.receive(r)
}

// vanish resets the connection within a request, after it, or within the response.
func (c *client) vanish() {
	all := c.newRequest().bytes()
	_, _ = c.conn.Write(all[:min(len(all), c.random.IntN(2*len(all)))])
	time.Sleep(c.upTo(15 * time.Millisecond))
	_ = socket.Resetter{Conn: transport.RawConn(c.conn)}.Close()
}

// fallSilent stops within a request or after it, and leaves it to the proxy to close the connection.
func (c *client) fallSilent() {
	all := c.newRequest().bytes()
	_, _ = c.conn.Write(all[:min(len(all), c.random.IntN(2*len(all)))])
	if _, err := io.Copy(io.Discard, c.reader); os.IsTimeout(err) {
		c.t.Errorf("%s: the proxy keeps a silent connection for %v", c.proxy.name, visitTimeout)
	}
}

// multiplex sends requests at once in HTTP/2, cancels some, and drops the connection.
func (c *client) multiplex() {
	conns := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true, MaxConnsPerHost: 1}
	defer conns.CloseIdleConnections()
	for range 8 {
		var streams sync.WaitGroup
		for range 12 {
			r, timeout := c.newRequest(), visitTimeout
			if c.random.IntN(6) == 0 {
				timeout = c.upTo(15 * time.Millisecond)
			}
			streams.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), timeout)
				defer cancel()
				response, err := conns.RoundTrip(r.WithContext(ctx))
				c.check(r, response, err)
			})
		}
		streams.Wait()
		time.Sleep(c.upTo(2 * *soakPause))
	}
}
