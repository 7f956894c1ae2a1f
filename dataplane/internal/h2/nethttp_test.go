package h2

import (
	"bufio"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

var seed = flag.Uint64("seed", 1, "seed of the random requests")

// TestBesideNetHTTP sends the same random frames to this server and to that of net/http. Both must see a valid request alike.
// This server may refuse more of the odd ones, but must accept none that net/http refuses or reads differently.
func TestBesideNetHTTP(t *testing.T) {
	ours, theirAddress := dialPeer(t, listenOurs(t)), listenNetHTTP(t)
	theirs := dialPeer(t, theirAddress)
	random := rand.New(rand.NewPCG(*seed, 0))
	counts := map[string]int{}
	for i := range uint32(tier.Size(1_000, 5_000)) {
		r := newRandomRequest(random)
		got, err := r.exchange(ours, 1+2*i)
		if err != nil {
			t.Fatalf("seed %d: %q: %v", *seed, r.fields, err)
		}
		want, _ := r.exchange(theirs, 1+2*i)
		if want == refused { // net/http may close the connection after the rest of a request that it has reset
			_ = theirs.socket.Close()
			theirs = dialPeer(t, theirAddress)
		}
		switch {
		case got == want && got != refused:
			counts["accepted"]++
		case got == refused && r.isOdd:
			counts["refused"]++
		default:
			t.Fatalf("seed %d: %q, %d bytes, %q:\ngot  %s\nwant %s", *seed, r.fields, len(r.body), r.trailers, got, want)
		}
	}
	if counts["accepted"] == 0 || counts["refused"] == 0 {
		t.Errorf("the requests were %v", counts)
	}
}

// refused is what a server has seen of a request that it refuses.
const refused = "refused"

// see describes a request.
func see(r *http.Request) string {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return refused
	}
	for _, framing := range []string{"Connection", "Content-Length", "Host"} {
		r.Header.Del(framing)
	}
	if cookie := r.Header.Get("Cookie"); cookie != "" { // HTTP/1.1 drops the space after "a;" when an empty piece follows
		r.Header.Set("Cookie", strings.TrimSuffix(cookie, " "))
	}
	if r.ContentLength >= 0 { // HTTP/1.1 has trailers only after chunks
		r.Trailer = nil
	}
	return fmt.Sprintf("%s %s %s %q %x %q", r.Method, r.Host, r.RequestURI, r.Header, sha256.Sum256(body), r.Trailer)
}

func listenNetHTTP(t *testing.T) string {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Seen", see(r)) }))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
	server.Config.DisableGeneralOptionsHandler = true
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// listenOurs serves one connection.
func listenOurs(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	config, served := testConfig(), make(chan struct{})
	go func() {
		defer close(served)
		socket, err := listener.Accept()
		if err != nil {
			return
		}
		Serve(t.Context(), socket, config, func(s *Stream) {
			seen := refused
			if r, err := http.ReadRequest(bufio.NewReader(s)); err == nil {
				seen = see(r)
			}
			if _, err := io.Copy(io.Discard, s); err != nil {
				seen = refused
			}
			_, _ = fmt.Fprintf(s, "HTTP/1.1 204 No Content\r\nSeen: %s\r\n\r\n", seen)
		})
	}()
	t.Cleanup(func() {
		_ = listener.Close()
		<-served
		config.Workers.Close()
	})
	return listener.Addr().String()
}

func dialPeer(t *testing.T, address string) *peer {
	socket, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	p := newPeer(socket)
	p.greet()
	_ = p.WriteWindowUpdate(0, 1<<30)
	return p
}

// randomRequest is a request, and how it is split into frames.
type randomRequest struct {
	fields, trailers   []string
	body               []byte
	hasBody            bool
	fragmentMax, piece int
	padding            []byte
	isOdd              bool // it need not be valid
}

// oddFields are put anywhere in a head, or replace the field of their name.
var oddFields = [][]string{
	{":method", ""}, {":method", "G T"}, {":method", "CONNECT"}, {":scheme", "ftp"}, {":scheme", "http"}, {":status", "200"}, {":protocol", "websocket"},
	{":path", ""}, {":path", "*"}, {":path", "a"}, {":path", "/a b"}, {":path", "/a\tb"}, {":path", "http://b/"}, {":path", "/\r\nA: b"},
	{":authority", ""}, {":authority", "u@h"}, {":authority", "h/a"}, {"host", "h"}, {"host", "other"}, {"", "a"}, {"A", "b"}, {"a b", "c"}, {"a:", "c"},
	{"a", "b\r\nc: d"}, {"a", "\x00"}, {"a", "\x7f"}, {"connection", "close"}, {"upgrade", "h2c"}, {"keep-alive", "1"}, {"transfer-encoding", "chunked"},
	{"te", "gzip"}, {"te", "trailers"}, {"content-length", "0"}, {"content-length", "7"}, {"content-length", "-1"}, {"content-length", "1,1"},
	{"trailer", "content-length"}, {"trailer", "a b"},
}

func newRandomRequest(random *rand.Rand) *randomRequest {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	text := func(alphabet string) string {
		letters := make([]byte, 1+random.IntN(20))
		for i := range letters {
			letters[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(letters)
	}
	r := &randomRequest{hasBody: random.IntN(2) == 0, fragmentMax: 1 << random.IntN(15), piece: 100 << random.IntN(8)}
	r.fields = []string{
		":method", pick("GET", "HEAD", "POST", "PUT", "OPTIONS", "PURGE"), ":scheme", "https",
		":authority", pick("h", "H.example:8443", "[::1]"), ":path", "/" + text("ab/.?&=;+~"),
	}
	for range random.IntN(12) {
		r.fields = append(r.fields, pick("cookie", "accept", "x-a", "x-"+text("ab-_.1")), pick("", text("ab,;=\"\xff")+" \t"+text("ab")))
	}
	if r.hasBody {
		r.body, r.padding = make([]byte, random.IntN(1<<random.IntN(16))), make([]byte, random.IntN(2)*random.IntN(50))
		for i := range r.body {
			r.body[i] = byte(random.Uint32())
		}
		switch random.IntN(3) {
		case 0:
			r.fields = append(r.fields, "content-length", fmt.Sprint(len(r.body)))
		case 1:
			r.fields, r.trailers = append(r.fields, "trailer", pick("X-Sum", "x-b, x-sum")), []string{"x-sum", text("ab"), pick("x-b", "x-sum"), "b"}
		}
	}
	for random.IntN(3) == 0 {
		r.addOdd(random, oddFields[random.IntN(len(oddFields))])
	}
	return r
}

func (r *randomRequest) addOdd(random *rand.Rand, field []string) {
	r.isOdd = true
	if at := slices.Index(r.fields, field[0]); at%2 == 0 && random.IntN(4) > 0 {
		r.fields[at+1] = field[1]
		return
	}
	r.fields = slices.Insert(r.fields, 2*random.IntN(len(r.fields)/2+1), field...)
}

// exchange sends the request, and returns what the server has seen.
func (r *randomRequest) exchange(p *peer, id uint32) (string, error) {
	_ = p.socket.SetDeadline(time.Now().Add(wait.Limit))
	p.fragments(id, !r.hasBody, p.encode(r.fields), r.fragmentMax)
	for piece := range slices.Chunk(r.body, r.piece) {
		_ = p.WriteDataPadded(id, false, piece, r.padding)
	}
	if r.trailers != nil {
		p.fragments(id, true, p.encode(r.trailers), r.fragmentMax)
	} else if r.hasBody {
		_ = p.WriteData(id, true, nil)
	}
	for {
		frame, err := p.ReadFrame()
		if err != nil {
			return refused, err
		}
		if away, ok := frame.(*http2.GoAwayFrame); ok {
			return refused, http2.ConnectionError(away.ErrCode)
		}
		if frame.Header().StreamID != id {
			continue
		}
		switch frame := frame.(type) {
		case *http2.RSTStreamFrame:
			return refused, nil
		case *http2.MetaHeadersFrame:
			if seen := named(frame.Fields, "seen"); len(seen) > 0 {
				return seen[0].Value, nil
			}
			return refused, nil
		}
	}
}
