package dataplane

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// shortDeadline is the time limit of ordinary requests in these tests. quietTime is how long long-running ones are quiet.
const (
	shortDeadline = time.Second
	quietTime     = 2 * shortDeadline
)

func shortDeadlines(c *Config) {
	c.Deadline, c.StreamTimeout = shortDeadline, shortDeadline
	c.LongRunningPaths = []string{"/poll", "/users/*/events/"}
}

// serveQuietly is a service that is quiet before its head and between two parts of its body.
func serveQuietly(w http.ResponseWriter, r *http.Request) {
	quiet := quietTime
	switch {
	case r.URL.Path == "/typed":
		w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
		quiet, _ = time.ParseDuration(r.URL.RawQuery)
	case r.URL.Path == "/never", r.Header.Get("X-Never") != "":
		<-r.Context().Done()
	default:
		time.Sleep(quiet)
	}
	_, _ = io.WriteString(w, "a")
	_ = http.NewResponseController(w).Flush()
	time.Sleep(quiet)
	_, _ = io.WriteString(w, "b")
}

// TestLongRunning checks that long-running requests outlive the ordinary deadlines, and that others do not, over each
// protocol towards nodes.
func TestLongRunning(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	nodes := map[string]func(t *testing.T) (address string, edit func(*Config)){
		"HTTP/1.1": func(t *testing.T) (string, func(*Config)) { return startMuxed(t, serveQuietly), func(*Config) {} },
		"mux":      func(t *testing.T) (string, func(*Config)) { return startMuxed(t, serveQuietly), auto },
		"h2c":      func(t *testing.T) (string, func(*Config)) { return startH2C(t, serveQuietly), func(*Config) {} },
	}
	for name, startNode := range nodes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address, edit := startNode(t)
			open := func(edit ...func(*Config)) *Proxy {
				proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), edit...)
				if proxy.first.transports.Mux != nil {
					awaitMux(t, proxy)
				}
				return proxy
			}
			proxy := open(shortDeadlines, edit)
			f := func(head string, status int) {
				t.Run(head, func(t *testing.T) {
					t.Parallel()
					response, body := ask(t, proxy, head+"Host: h\r\nX-Shard-Key: k\r\n\r\n")
					if response.StatusCode != status || status == http.StatusOK && body != "ab" {
						t.Errorf("the response is %d %q", response.StatusCode, body)
					}
				})
			}
			f("GET /late HTTP/1.1\r\nX-Never: 1\r\n", http.StatusGatewayTimeout)
			f("GET /late HTTP/1.1\r\nAccept: application/json, text/event-stream;q=0.9\r\n", http.StatusOK)
			f("GET /late HTTP/1.1\r\nContent-Type: application/grpc+proto\r\n", http.StatusOK)
			f("GET /late HTTP/1.1\r\nConnection: upgrade\r\nUpgrade: websocket\r\n", http.StatusOK)
			f("GET /poll?since=3 HTTP/1.1\r\n", http.StatusOK)
			f("GET /users/7/events/new HTTP/1.1\r\n", http.StatusOK)
			f("GET /polls HTTP/1.1\r\nX-Never: 1\r\n", http.StatusGatewayTimeout)
			t.Run("typed response", func(t *testing.T) {
				for limit := shortDeadline; ; limit *= 2 {
					proxy := open(edit, func(c *Config) { c.Deadline, c.StreamTimeout = limit, limit })
					response, body := ask(t, proxy, fmt.Sprintf("GET /typed?%v HTTP/1.1\r\nHost: h\r\nX-Shard-Key: k\r\n\r\n", 2*limit))
					if response.StatusCode == http.StatusGatewayTimeout && limit < wait.Limit/4 {
						continue // the machine was too slow to send the head in time
					}
					if response.StatusCode != http.StatusOK || body != "ab" {
						t.Errorf("the response is %d %q", response.StatusCode, body)
					}
					return
				}
			})

			response, _ := ask(t, proxy, "POST /never HTTP/1.1\r\nContent-Type: application/grpc\r\nGrpc-Timeout: 1m\r\nHost: h\r\nX-Shard-Key: k\r\n\r\n")
			if response.StatusCode != http.StatusOK || response.Header.Get("Grpc-Status") != "4" {
				t.Errorf("the response to a call whose time limit has passed is %d %v", response.StatusCode, response.Header)
			}
		})
	}
}

// TestLongRunningBufferedBody checks that a node may be slow to read the long body of a long-running request, and quiet after
// it, also if the proxy has buffered the whole body to find the key. The proxy then sends it as it sends a streamed one.
func TestLongRunningBufferedBody(t *testing.T) {
	t.Parallel()
	body := `{"id":"k","text":"` + strings.Repeat("x", 3*upstream.ShortBodyMax) + `"}`
	address := startMuxed(t, func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(quietTime)
		n, err := io.Copy(io.Discard, r.Body)
		time.Sleep(quietTime)
		_, _ = fmt.Fprint(w, n, err)
	})
	proxy, _ := start(t, ringWithRules(t, api.NoKeyReject, []string{"json:/id"}, up("n1", address)), func(c *Config) {
		c.Deadline, c.LongRunningPaths = shortDeadline, []string{"/poll"}
	})
	head := fmt.Sprintf("POST /poll HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n", len(body))
	if response, got := ask(t, proxy, head+body); got != fmt.Sprint(len(body), nil) {
		t.Errorf("the response is %d %q", response.StatusCode, got)
	}
}

// TestLongRunningMoves checks that there is time to find the new node of a long-running request whose node refuses it late.
func TestLongRunningMoves(t *testing.T) {
	t.Parallel()
	newRing := make(chan func(), 1)
	previous := startMuxed(t, func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(quietTime)
		(<-newRing)()
		w.Header().Set(api.HeaderEpoch, "1")
		w.WriteHeader(http.StatusMisdirectedRequest)
	})
	next := startMuxed(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "moved") })
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", previous)), shortDeadlines)
	newRing <- func() { fake.publish(ringOf(t, 2, 2, up("n2", next))) }
	response, body := ask(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\nAccept: text/event-stream\r\nX-Shard-Key: k\r\n\r\n")
	if body != "moved" {
		t.Errorf("the response is %d %q", response.StatusCode, body)
	}
}

// TestQuietGRPC checks calls over HTTP/2 that are quiet in both directions, and one that has a time limit.
func TestQuietGRPC(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "tests.Quiet", HandlerType: (*any)(nil), Streams: []grpc.StreamDesc{
		{StreamName: "Echo", ServerStreams: true, ClientStreams: true, Handler: func(_ any, stream grpc.ServerStream) error { return echo(stream) }},
		{StreamName: "Never", ServerStreams: true, Handler: func(_ any, stream grpc.ServerStream) error {
			<-stream.Context().Done()
			return stream.Context().Err()
		}},
		{StreamName: "NeverAfterHead", ServerStreams: true, Handler: func(_ any, stream grpc.ServerStream) error {
			_ = stream.SendHeader(nil)
			<-stream.Context().Done()
			return stream.Context().Err()
		}},
	}}, nil)
	serving := make(chan error, 1)
	go func() { serving <- server.Serve(listener) }()
	t.Cleanup(func() { server.Stop(); <-serving })

	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", api.SchemeH2C+listener.Addr().String())), cert.security(t), shortDeadlines)
	client, err := grpc.NewClient("passthrough:"+proxy.Addr(), grpc.WithTransportCredentials(credentials.NewTLS(cert.config())), grpc.WithAuthority("h"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), "x-shard-key", "k"), wait.Limit)
	defer cancel()
	stream, err := client.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/tests.Quiet/Echo")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		time.Sleep(quietTime)
		var received message
		if err := stream.SendMsg(&message{Service: fmt.Sprint(i)}); err != nil {
			t.Fatal(err)
		}
		if err := stream.RecvMsg(&received); err != nil || received.Service != fmt.Sprint("echo ", i) {
			t.Fatalf("after %v without a message: %q, %v", quietTime, received.Service, err)
		}
	}

	for _, method := range []string{"Never", "NeverAfterHead"} {
		limited, cancelLimited := context.WithTimeout(ctx, shortDeadline)
		defer cancelLimited()
		never, err := client.NewStream(limited, &grpc.StreamDesc{ServerStreams: true}, "/tests.Quiet/"+method)
		if err == nil {
			_, _ = never.SendMsg(new(message)), never.CloseSend()
			err = never.RecvMsg(new(message))
		}
		if status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("%s with a time limit ends with %v", method, err)
		}
	}
}
