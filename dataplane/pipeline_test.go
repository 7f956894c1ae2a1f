package dataplane

import (
	"bufio"
	"bytes"
	"errors"
	"hash/fnv"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/muxserver"
	"github.com/stead-io/stead/tests/wait"
)

// pipeline is a proxy with its node. It serves all inputs of a fuzz test.
type pipeline struct {
	proxy  *Proxy
	errors *recordedLog                                     // a panic of a request handler is logged as an error
	settle func() (data [][]byte, requests []parsedRequest) // see recordingNode.settle
}

// pipelineView returns a ring with a key rule of each kind. Requests without a key go to any node.
func pipelineView(t testing.TB, address string) *ring.View {
	rules := append(slices.Clone(testRules), "cookie:sid", "host:{key}.example.com", "json:/user/id")
	return ringWithRules(t, api.NoKeyAny, rules, up("n1", address))
}

// plainPipeline starts a pipeline with a node that speaks HTTP/1.1.
func plainPipeline(t testing.TB, script func(io.Writer, int, *http.Request) bool, edit ...func(*Config)) *pipeline {
	node, errors := startRecordingNode(t, script), &recordedLog{level: slog.LevelError}
	proxy, _ := start(t, pipelineView(t, node.listener.Addr().String()), append([]func(*Config){defaults, errors.set}, edit...)...)
	node.connectTo(proxy)
	return &pipeline{proxy: proxy, errors: errors, settle: node.settle}
}

// muxedPipeline starts a pipeline with a node on the SDK, which speaks stead-mux.
func muxedPipeline(t testing.TB) *pipeline {
	var mu sync.Mutex
	var requests []parsedRequest
	errors := &recordedLog{level: slog.LevelError}
	streams := muxserver.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		read, err := parseBody(r)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, read)
		w.Header().Set(headerNumber, strconv.Itoa(len(requests)))
	}), slog.New(errors))
	server := httptest.NewUnstartedServer(streams)
	server.Config.DisableGeneralOptionsHandler = true
	server.Start()
	t.Cleanup(func() {
		streams.Close()
		server.Close()
	})
	proxy, _ := start(t, pipelineView(t, server.Listener.Addr().String()), defaults, auto, errors.set)
	p := &pipeline{proxy: proxy, errors: errors, settle: func() ([][]byte, []parsedRequest) {
		mu.Lock()
		defer mu.Unlock()
		seen := requests
		requests = nil
		return nil, seen
	}}
	awaitMux(t, proxy)
	p.settle()
	return p
}

// exchanged is the result of a client's data.
type exchanged struct {
	got      []byte          // by the client
	err      error           // of the client's connection
	data     [][]byte        // received by the node, per connection
	requests []parsedRequest // complete ones, received by the node
	unread   bool            // the node refused a target that is not a URL, such as "%zz"
	left     bool            // the proxy treated the client as disconnected, because this machine is busy
}

// run sends data as a client, closes its sending side, and reads all responses.
func (p *pipeline) run(t *testing.T, data []byte) *exchanged {
	t.Helper()
	client := clientOf(data)
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: client}}).Dial("tcp", p.proxy.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	_, _ = conn.Write(data) // if it fails, the response says why
	_ = conn.(*net.TCPConn).CloseWrite()
	x := &exchanged{}
	if x.got, x.err = io.ReadAll(conn); errors.Is(x.err, os.ErrDeadlineExceeded) {
		t.Fatalf("for %q the client received %q, and the connection stays open", data, x.got)
	}
	x.data, x.requests = p.settle()
	x.requests = slices.DeleteFunc(x.requests, func(r parsedRequest) bool {
		return !slices.Equal(r.fields["x-forwarded-for"], []string{client.String()})
	})
	x.left = bytes.Contains(x.got, []byte(`closed its side of the connection before the response`))
	if logged := p.errors.take(); len(logged) > 0 {
		t.Fatalf("%q: %s", data, logged)
	}
	return x
}

// clientOf returns a client address for each input. It identifies requests of previous inputs: on a busy machine, the
// proxy may treat a client as disconnected while its request is still on the way to a node on the SDK.
func clientOf(data []byte) net.IP {
	sum := fnv.New32a()
	_, _ = sum.Write(data)
	last := sum.Sum(nil)
	return net.IPv4(127, 1, last[2], last[3])
}

// checkNode checks that two parsers find the same requests in what the node received, and that the client has sent them.
func (x *exchanged) checkNode(t *testing.T, sent []parsedRequest) {
	t.Helper()
	complete := 0
	for _, data := range x.data {
		netHTTP, rest, err := parseNetHTTP(data)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			if text := err.Error(); !strings.Contains(text, "invalid URL escape") && !strings.Contains(text, "parse ") {
				t.Fatalf("the node received %q: net/http returns %v", data, err)
			}
			x.unread = true
			continue
		}
		fastHTTP, otherRest, otherErr := parseFastHTTP(data)
		if len(netHTTP) != len(fastHTTP) || !bytes.Equal(rest, otherRest) {
			t.Fatalf("the node received %q: net/http finds\n%swith %q left (%v), fasthttp\n%swith %q left (%v)",
				data, describe(netHTTP), rest, err, describe(fastHTTP), otherRest, otherErr)
		}
		for i := range netHTTP {
			if !netHTTP[i].equal(&fastHTTP[i]) {
				t.Fatalf("the node received %q: net/http parses\n%sfasthttp\n%s", data, describe(netHTTP[i:i+1]), describe(fastHTTP[i:i+1]))
			}
		}
		complete += len(netHTTP)
	}
	if x.unread {
		return
	}
	if complete != len(x.requests) {
		t.Fatalf("the node found %d requests in %q", len(x.requests), x.data)
	}
	x.checkSent(t, sent)
}

// checkSent checks that the client has sent the node's requests, in the same order.
func (x *exchanged) checkSent(t *testing.T, sent []parsedRequest) {
	t.Helper()
	for i := range x.requests {
		request := &x.requests[i]
		at := slices.IndexFunc(sent, func(s parsedRequest) bool {
			return s.method == replacePercent(request.method) && s.target == replacePercent(request.target) && s.body == replacePercent(request.body)
		})
		if at < 0 {
			t.Fatalf("the client did not send %sof %q", describe(x.requests[i:i+1]), x.data)
		}
		if added := len(request.fields["stead-key"]) + len(request.fields["stead-slot"]) + len(request.fields["stead-epoch"]); added != 0 && added != 3 {
			t.Fatalf("the request has %d Stead headers: %s", added, describe(x.requests[i:i+1]))
		}
		sent = sent[at+1:]
	}
}

// checkClient checks that the client received complete responses, those of the node in order, and none after
// "Connection: close".
func (x *exchanged) checkClient(t *testing.T, sent []parsedRequest) {
	t.Helper()
	if x.err != nil {
		t.Fatalf("the client received %q and %v", x.got, x.err)
	}
	reader, relayed := bufio.NewReader(bytes.NewReader(x.got)), 0
	for i, last := 0, false; ; {
		if _, err := reader.Peek(1); err != nil {
			break
		}
		if last {
			t.Fatalf("the client received data after the last response: %q", x.got)
		}
		method := http.MethodGet
		if i < len(sent) {
			method = sent[i].method
		}
		response, body := x.nextResponse(t, reader, method)
		if response.StatusCode < 200 {
			continue
		}
		i++
		last = response.Close
		if (strings.Contains(body, `"code":"bad_request"`) || strings.Contains(body, `"code":"client_gone"`)) && !last {
			t.Fatalf("the connection stays open after an error: %q", x.got)
		}
		if number := response.Header.Get(headerNumber); number != "" {
			if relayed++; number != strconv.Itoa(relayed) {
				t.Fatalf("the client received the response to request %s for request %d: %q", number, relayed, x.got)
			}
		}
	}
	if relayed != len(x.requests) && !x.left {
		t.Fatalf("the node responded to %d requests, the client received %q", len(x.requests), x.got)
	}
}

// nextResponse parses a response. The proxy's response to a malformed HEAD request may have a body, because the proxy
// did not see the method.
func (x *exchanged) nextResponse(t *testing.T, reader *bufio.Reader, method string) (*http.Response, string) {
	t.Helper()
	response, err := http.ReadResponse(reader, &http.Request{Method: method})
	if err != nil {
		t.Fatalf("the client received %q: %v", x.got, err)
	}
	body, err := io.ReadAll(response.Body)
	if refusal := response.Header.Get("Content-Type") == api.ProblemType && response.Close; refusal {
		if err == io.ErrUnexpectedEOF && len(body) == 0 {
			return response, ""
		}
		if method == http.MethodHead {
			body, _ = io.ReadAll(reader)
			return response, string(body)
		}
	}
	if err != nil {
		t.Fatalf("the client received %q: %v", x.got, err)
	}
	return response, string(body)
}
