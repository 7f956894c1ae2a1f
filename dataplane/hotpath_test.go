package dataplane

import (
	"bytes"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/internal/http/muxframes"
	"github.com/stead-io/stead/tests/wait"
)

// hotPathCase is a typical request with its response.
type hotPathCase struct {
	name    string
	request string
	size    int // of the response's body, in bytes
	edit    func(*Config)
	direct  int64 // setting of the cluster
	added   int   // services besides the first. The last one gets the request

	sessions api.Sessions // setting of the cluster
	issued   string       // a header line of the response
}

const typicalFields = "Host: example.com\r\nUser-Agent: test/1.0\r\nAccept: */*\r\nX-Shard-Key: tenant-1234\r\n"

// hotPathCases returns requests to a node that speaks HTTP/1.1, and to one that speaks stead-mux.
func hotPathCases() (all []hotPathCase) {
	for _, upstream := range []struct{ name, mux string }{{"HTTP/1.1", MuxOff}, {"mux", MuxAuto}} {
		f := func(name, request string, size int, edit func(*Config)) {
			all = append(all, hotPathCase{name: upstream.name + " " + name, request: request, size: size, edit: func(c *Config) {
				defaults(c)
				c.Mux, c.MuxConnections = upstream.mux, 1
				edit(c)
			}})
		}
		get, plain := "GET /some/path HTTP/1.1\r\n"+typicalFields+"\r\n", func(*Config) {}
		f("GET", get, 64, plain)
		f("GET that may be direct", get, 64, plain)
		all[len(all)-1].direct = directSize
		f("GET among 50 services", get, 64, plain)
		all[len(all)-1].added = 49
		f("GET of 64 KiB", get, 64<<10, plain)
		f("PUT", "PUT /some/path HTTP/1.1\r\n"+typicalFields+"Content-Length: 512\r\n\r\n"+strings.Repeat("x", 512), 64, plain)
		f("GET, logged", get, 64, func(c *Config) { c.AccessLog.Format, c.AccessLog.Output = accesslog.JSON, io.Discard })
		f("GET, in a trace", "GET /some/path HTTP/1.1\r\n"+typicalFields+sampledTrace+"tracestate: a=1\r\n\r\n", 64, plain)
		f("GET, not recorded", get, 64, func(c *Config) { c.Tracing.Collector, c.Tracing.Sample = "http://127.0.0.1:1", 0 })
	}
	for _, pair := range sessionCases() {
		all = append(all, pair.bySession)
	}
	return all
}

// sessionPair is the same request with a session, and with a key in its place.
type sessionPair struct{ bySession, byKey hotPathCase }

func sessionCases() (pairs []sessionPair) {
	const id = "0f8fad5b-d9cb-469f-a165-70867728950e"
	f := func(setting api.Sessions, request, tagged, issued string) {
		byKey := hotPathCase{name: "sessions=" + string(setting), size: 64, edit: defaults, issued: issued}
		bySession := byKey
		request += "Host: example.com\r\nUser-Agent: test/1.0\r\nAccept: */*\r\n\r\n"
		byKey.request, bySession.request, bySession.sessions = strings.Replace(request, "ID", id, 1), strings.Replace(request, "ID", tagged, 1), setting
		pairs = append(pairs, sessionPair{bySession, byKey})
	}
	f("header:X-Shard-Key", "GET /mcp HTTP/1.1\r\nX-Shard-Key: ID\r\n", tagOf("n1")+"~"+id, "X-Shard-Key: "+id+"\r\n")
	f("location:/kv/", "GET /kv/ID HTTP/1.1\r\n", tagOf("n1")+"~"+id, "")
	f("cookie", "GET / HTTP/1.1\r\nCookie: theme=dark; stead-session=ID\r\n", tagOf("n1"), "")
	return pairs
}

// hotPath is a client's connection to a proxy with one node. Client and node allocate nothing, so that all allocations
// are the proxy's.
type hotPath struct {
	t        testing.TB
	proxy    *Proxy
	conn     net.Conn
	request  []byte
	response []byte // all have the same length
}

// open starts a proxy and sends requests until its pools are filled.
func (l hotPathCase) open(t testing.TB) *hotPath {
	t.Helper()
	proxy := startWith(t, l.control(t), l.edit)
	conn, err := net.Dial("tcp", proxy.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	p := &hotPath{t: t, proxy: proxy, conn: conn, request: []byte(l.request)}
	p.response = p.sendFirst(l.size)
	wait.For(t, "a request over stead-mux", func() bool {
		p.send()
		return p.transports().Mux == nil || p.muxed() > 0
	})
	for range 100 {
		p.send()
	}
	return p
}

func (l hotPathCase) control(t testing.TB) control {
	t.Helper()
	address := startHotPathNode(t, l.size, l.issued)
	if l.added == 0 {
		return newFakeControl(directRing(t, address, func(s *api.Settings) {
			s.Direct, s.Sessions, s.Keys = l.direct, l.sessions, append(slices.Clip(s.Keys), "cookie:stead-session")
		}))
	}
	return manyServices(t, l.added, up("n1", address))
}

// transports returns those of the service that gets the request.
func (p *hotPath) transports() *nodeconns.Transports {
	all := p.proxy.services.all()
	return all[len(all)-1].transports
}

// sendFirst sends a request and returns the response, whose head may have any length.
func (p *hotPath) sendFirst(size int) []byte {
	p.t.Helper()
	_ = p.conn.SetDeadline(time.Now().Add(wait.Limit))
	if _, err := p.conn.Write(p.request); err != nil {
		p.t.Fatal(err)
	}
	got, n, head := make([]byte, 4<<10+size), 0, -1
	for head < 0 || n < head+4+size {
		more, err := p.conn.Read(got[n:])
		if err != nil {
			p.t.Fatal(err)
		}
		n += more
		head = bytes.Index(got[:n], []byte("\r\n\r\n"))
	}
	_ = p.conn.SetDeadline(time.Time{})
	return got[:n]
}

// send sends a request and reads the response.
func (p *hotPath) send() {
	if _, err := p.conn.Write(p.request); err != nil {
		p.t.Fatal(err)
	}
	if _, err := io.ReadFull(p.conn, p.response); err != nil {
		p.t.Fatal(err)
	}
}

// muxed returns how many requests were sent over stead-mux.
func (p *hotPath) muxed() uint64 {
	if p.transports().Mux == nil {
		return 0
	}
	return p.transports().Mux.Stats.Requests.Load()
}

// startHotPathNode starts a node that responds to all requests with size bytes. It speaks HTTP/1.1 and stead-mux.
func startHotPathNode(t testing.TB, size int, lines ...string) (address string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	head := "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nDate: Mon, 02 Jan 2006 15:04:05 GMT\r\nContent-Length: " + strconv.Itoa(size) + "\r\n"
	head += strings.Join(lines, "") + "\r\n"
	node := hotPathNode{head: []byte(head), body: bytes.Repeat([]byte("y"), size)}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go node.serve(conn)
		}
	}()
	return listener.Addr().String()
}

type hotPathNode struct{ head, body []byte }

// serve responds to each read: all requests are short enough to arrive at once.
func (n hotPathNode) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	response := append(bytes.Clone(n.head), n.body...)
	for buffer := make([]byte, 16<<10); ; {
		read, err := conn.Read(buffer)
		if err != nil {
			return
		}
		if bytes.Contains(buffer[:read], []byte("Upgrade: "+muxframes.Protocol)) {
			n.serveStreams(conn)
			return
		}
		if _, err := conn.Write(response); err != nil {
			return
		}
	}
}

// serveStreams responds to each stream when its request is complete. The bodies fit into the initial window.
func (n hotPathNode) serveStreams(conn net.Conn) {
	out := []byte("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + muxframes.Protocol + "\r\n\r\n")
	out = muxframes.AppendHello(out, muxframes.Limits{Streams: 100, Window: muxframes.WindowMin})
	piece := min(len(n.body), muxframes.PieceMax)
	for reader := muxframes.NewReader(conn, nil); ; {
		if _, err := conn.Write(out); err != nil {
			return
		}
		out = out[:0]
		frame, err := reader.Next()
		if err != nil {
			return
		}
		if frame.Type != muxframes.TypeHead && frame.Type != muxframes.TypeData || !frame.Ends() {
			continue
		}
		if piece == len(n.body) {
			out = muxframes.AppendHead(out, frame.Stream, muxframes.End, n.head, n.body)
			continue
		}
		out = muxframes.AppendHead(out, frame.Stream, 0, n.head, n.body[:piece])
		out = muxframes.AppendData(out, frame.Stream, muxframes.End, n.body[piece:])
	}
}
