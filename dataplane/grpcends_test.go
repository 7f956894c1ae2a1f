package dataplane

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// wholeMessage is a message with the text "a", after its prefix.
const wholeMessage = "\x00\x00\x00\x00\x03\x0a\x01a"

// beginCall begins a call without TLS, and sends texts. pairs are further metadata.
func beginCall(t *testing.T, proxy *Proxy, method string, texts []string, pairs ...string) grpc.ClientStream {
	t.Helper()
	client, err := grpc.NewClient("passthrough:"+proxy.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority("h"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), append(pairs, "x-shard-key", "k")...), wait.Limit)
	t.Cleanup(func() { cancel(); _ = client.Close() })
	stream, err := client.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/tests.Talk/"+method)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		_ = stream.SendMsg(&message{Service: text}) // RecvMsg returns the error
	}
	return stream
}

// expectCallEnd reads a number of messages, and then the end of a call.
func expectCallEnd(t *testing.T, stream grpc.ClientStream, messages int, code codes.Code, text string) {
	t.Helper()
	for range messages {
		if err := stream.RecvMsg(new(message)); err != nil {
			t.Fatalf("a message is missing: %v", err)
		}
	}
	err := stream.RecvMsg(new(message))
	if err == io.EOF {
		err = nil
	}
	if got := status.Convert(err); got.Code() != code || !strings.Contains(got.Message(), text) {
		t.Errorf("the call ends with %v, want %v with %q", err, code, text)
	}
}

// respondToCall begins the response to a call, with bytes of its messages.
func respondToCall(w http.ResponseWriter, data string) {
	w.Header().Set("Content-Type", "application/grpc")
	_, _ = io.WriteString(w, data)
	_ = http.NewResponseController(w).Flush()
}

// TestCallRefused checks the statuses of calls that reach no node.
func TestCallRefused(t *testing.T) {
	t.Parallel()
	refuses, _ := closedPort(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", api.SchemeH2C+refuses)), func(c *Config) { c.HeadMax, c.Deadline = headMaxMin, expiring })
	expectCallEnd(t, beginCall(t, proxy, "Echo", nil, "x-shard-key", "other"), 0, codes.InvalidArgument, "(bad_key)")
	expectCallEnd(t, beginCall(t, proxy, "Echo", nil, "x-long", strings.Repeat("x", headMaxMin)), 0, codes.ResourceExhausted, "(header_too_large)")
	expectCallEnd(t, beginCall(t, proxy, "Echo", []string{"a"}), 0, codes.Unavailable, "(owner_down)")

	response, body := ask(t, proxy, "POST /a HTTP/1.1\r\nHost: h\r\nContent-Type: application/grpc-web-text\r\nContent-Length: 0\r\n\r\n")
	if got := response.Header; response.StatusCode != 200 || body != "" || got.Get("Grpc-Status") != "3" || got.Get("Content-Type") != "application/grpc-web-text" {
		t.Errorf("a call of gRPC-Web gets %v %q", response, body)
	}
	refused(t, proxy, "GET /a HTTP/1.1\r\nHost: h\r\nContent-Type: application/grpc\r\n\r\n", 400, "no_key")
}

func TestMetadataBeyondTheNodesLimit(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Grpc-Status", "0") }))
	server.Config.Protocols, server.Config.MaxHeaderBytes = new(http.Protocols), 4096
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", api.SchemeH2C+server.Listener.Addr().String())))
	served(t, proxy, requestFor("GET", "k"), "") // the node's settings have arrived
	expectCallEnd(t, beginCall(t, proxy, "Echo", nil, "x-long", strings.Repeat("x", 20_000)), 0, codes.ResourceExhausted, "than the node allows")
}

// TestCallBreaks checks that a call ends with a status after its last whole message, wherever its node fails.
func TestCallBreaks(t *testing.T) {
	t.Parallel()
	const part = "\x00\x00\x10\x00\x00 and a part of 1 MiB"
	f := func(data string, isReset bool, code codes.Code, text string) {
		t.Helper()
		reset := make(chan struct{})
		server := newH2CServer(t, func(w http.ResponseWriter, r *http.Request) {
			respondToCall(w, wholeMessage+data)
			select {
			case <-reset:
			case <-r.Context().Done():
			}
			panic(http.ErrAbortHandler)
		})
		proxy, _ := start(t, ringOf(t, 1, 1, up("n1", api.SchemeH2C+server.Listener.Addr().String())))
		stream := beginCall(t, proxy, "Watch", []string{"a"})
		if err := stream.RecvMsg(new(message)); err != nil {
			t.Fatal(err)
		}
		if isReset {
			close(reset)
		} else {
			server.CloseClientConnections()
		}
		expectCallEnd(t, stream, 0, code, text)
		if reserved := proxy.dispatcher.StreamBudget().Reserved(); reserved != 0 {
			t.Errorf("%d bytes stay reserved", reserved)
		}
	}
	f("", false, codes.Unavailable, "(owner_failed)")
	f(part[:3], false, codes.Unavailable, "(owner_failed)")
	f(part, false, codes.Unavailable, "(owner_failed)")
	f(part, true, codes.Internal, "n1 has reset the call with INTERNAL_ERROR")
}

// TestCallMessageLimit checks that BodyMax limits each message of a call, and the whole body only for a node without HTTP/2.
func TestCallMessageLimit(t *testing.T) {
	t.Parallel()
	limited := func(c *Config) { c.BodyMax = 100 }
	address, _ := startGRPC(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", api.SchemeH2C+address)), limited)
	fitting, long := strings.Repeat("x", 98), strings.Repeat("x", 99) // protobuf adds two bytes
	texts := []string{fitting, fitting, "", fitting}
	stream := beginCall(t, proxy, "Echo", texts)
	for range texts {
		if err := stream.RecvMsg(new(message)); err != nil {
			t.Fatal(err)
		}
	}
	_ = stream.SendMsg(&message{Service: long})
	expectCallEnd(t, stream, 0, codes.ResourceExhausted, "a message is longer than 100 bytes")
	expectCallEnd(t, beginCall(t, proxy, "Join", []string{long}), 0, codes.ResourceExhausted, "a message is longer than 100 bytes")

	other, _ := start(t, ringOf(t, 1, 1, up("n1", startNode(t, resp(okResponse)).address())), limited)
	expectCallEnd(t, beginCall(t, other, "Join", texts), 0, codes.ResourceExhausted, "the body is longer than 100 bytes")
}

// startCalledNode starts a node that waits in each call, and then ends it well. For Watch, it sends a message and a part of another first.
func startCalledNode(t *testing.T) (address string, called <-chan struct{}, finish chan<- struct{}) {
	begun, finished := make(chan struct{}, 10), make(chan struct{})
	return startH2C(t, func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "Watch":
			respondToCall(w, wholeMessage+wholeMessage[:6])
		case "Get":
			_, _ = io.Copy(io.Discard, r.Body)
		}
		begun <- struct{}{}
		select {
		case <-finished:
			respondToCall(w, wholeMessage)
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		case <-r.Context().Done():
		}
	}), begun, finished
}

// TestCallMoves checks that streams end when their slot moves, and that a unary call completes.
func TestCallMoves(t *testing.T) {
	t.Parallel()
	address, called, finish := startCalledNode(t)
	proxy, control := start(t, ringOf(t, 1, 1, up("n1", address)), patient)
	unary, watch := beginCall(t, proxy, "Get", []string{"a"}), beginCall(t, proxy, "Watch", []string{"a"})
	_, _ = unary.CloseSend(), watch.CloseSend()
	report := beginCall(t, proxy, "Report", []string{"a"})
	repeatable := beginCall(t, proxy, "Report", []string{"a"}, api.HeaderIdempotencyKey, "i")
	for range 4 {
		<-called
	}
	control.publish(ringOf(t, 2, 2, up("n2", address)))
	const moved = "has moved from node n1"
	expectCallEnd(t, watch, 1, codes.Unavailable, moved)
	expectCallEnd(t, report, 0, codes.Unavailable, moved)
	expectCallEnd(t, repeatable, 0, codes.Unavailable, moved)
	close(finish)
	expectCallEnd(t, unary, 1, codes.OK, "")
	if troubles := proxy.first.health.Report(time.Now()); len(troubles) > 0 {
		t.Errorf("the proxy reports %v", troubles)
	}
}

// TestSilentCallMoves checks that a stream ends after a move although it has never sent anything, unless the proxy is to hold it.
func TestSilentCallMoves(t *testing.T) {
	t.Parallel()
	address, called, finish := startCalledNode(t)
	var streams []grpc.ClientStream
	for _, policy := range []forward.TunnelMovePolicy{forward.OnMoveHold, forward.OnMoveClose} {
		proxy, control := start(t, ringOf(t, 1, 1, up("n1", address)), func(c *Config) { c.OnMove, c.Deadline = policy, expiring })
		stream := beginCall(t, proxy, "Silent", []string{"a"})
		_ = stream.CloseSend()
		<-called
		control.publish(ringOf(t, 2, 2, up("n2", address)))
		streams = append(streams, stream)
	}
	expectCallEnd(t, streams[1], 0, codes.Unavailable, "has moved")
	close(finish)
	expectCallEnd(t, streams[0], 1, codes.OK, "")
}

// TestCallsOfStoppingProxy checks that streams get a status before the proxy closes their connections.
func TestCallsOfStoppingProxy(t *testing.T) {
	t.Parallel()
	address, called, _ := startCalledNode(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), patient)
	watch, silent := beginCall(t, proxy, "Watch", []string{"a"}), beginCall(t, proxy, "Silent", nil)
	<-called
	<-called
	if err := watch.RecvMsg(new(message)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	defer proxy.endBeforeDeadline(ctx)()
	expectCallEnd(t, watch, 0, codes.Unavailable, "this proxy stops")
	expectCallEnd(t, silent, 0, codes.Unavailable, "this proxy stops")
}
