package dataplane

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// TestTrailersBothWays checks that trailers of requests and responses are forwarded, except for those that are not allowed.
func TestTrailersBothWays(t *testing.T) {
	t.Parallel()
	const chunkedResponse = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n"
	// f sends a request, makes the node respond, and compares what both sides received. It adds the route headers to
	// wantNode.
	f := func(name, request, wantNode, data, want string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := startNode(t, resp(data))
			view := ringOf(t, 1, 7, up("n1", node.address()))
			proxy, _ := start(t, view)
			if got, _ := talkFor(t, proxy, request, want); got != want {
				t.Errorf("the client received\n%q, want\n%q", got, want)
			}
			head, body, _ := strings.Cut(wantNode, "\r\n\r\n")
			if raw, want := node.next(t).raw, head+"\r\n"+routeHeaders(view, "a")+"\r\n"+body; raw != want {
				t.Errorf("the node received\n%q, want\n%q", raw, want)
			}
		})
	}
	const put = "PUT /kv/a HTTP/1.1\r\nHost: h\r\n"
	f("of a request", put+"Trailer: Digest, X-Sum\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nDigest: x\r\nx-sum:  1 \r\n\r\n",
		put+"Trailer: Digest, X-Sum\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nDigest: x\r\nx-sum:  1 \r\n\r\n", okResponse, okResponse)
	f("named by Connection", put+"Connection: x-mine\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX-Mine: 1\r\nDigest: x\r\n\r\n",
		put+"Transfer-Encoding: chunked\r\n\r\n0\r\nDigest: x\r\n\r\n", okResponse, okResponse)
	f("descriptions", put+"Transfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nVary: *\r\nA: b\r\nContent-Type: text/css\r\n\r\n",
		put+"Transfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nA: b\r\n\r\n", okResponse, okResponse)
	f("announced without chunks", put+"Trailer: Digest\r\nContent-Length: 2\r\n\r\nhi", put+"Content-Length: 2\r\n\r\nhi", okResponse, okResponse)
	f("accepted", "GET /kv/a HTTP/1.1\r\nHost: h\r\nTE: trailers, gzip\r\nConnection: TE\r\n\r\n",
		"GET /kv/a HTTP/1.1\r\nHost: h\r\nConnection: TE\r\nTE: trailers\r\n\r\n", okResponse, okResponse)

	f("of a response", getA, getA, chunkedResponse+"Trailer: Grpc-Status\r\n\r\n2\r\nhi\r\n0\r\nGrpc-Status: 0\r\nB:c\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTrailer: Grpc-Status\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nGrpc-Status: 0\r\nB:c\r\n\r\n")
	f("not allowed in a response", getA, getA,
		chunkedResponse+"\r\n2\r\nhi\r\n0\r\nContent-Length: 5\r\nSet-Cookie: a=b\r\nStead-Epoch: 9\r\nA: b\r\nConnection: close\r\nVary: *\r\n\r\n",
		chunkedResponse+"\r\n2\r\nhi\r\n0\r\nA: b\r\n\r\n")
	f("of a response whose Connection lists them", getA, getA, chunkedResponse+"Connection: a\r\n\r\n0\r\nA: b\r\n\r\n", chunkedResponse+"\r\n0\r\n\r\n")
	const get10 = "GET /kv/a HTTP/1.0\r\nHost: h\r\n\r\n"
	f("for HTTP/1.0", get10, getA, chunkedResponse+"\r\n2\r\nhi\r\n0\r\nA: b\r\n\r\n", "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\nhi")
	f("too long", getA, getA, chunkedResponse+"\r\n2\r\nhi\r\n0\r\nA: "+strings.Repeat("b", 9<<10)+"\r\n\r\n", chunkedResponse+"\r\n2\r\nhi\r\n")
}

// TestTrailersOfNetHTTP checks that a client and a node in net/http receive each other's trailers.
func TestTrailersOfNetHTTP(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", "X-Saw")
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
		w.Header().Set("X-Saw", r.Trailer.Get("X-Sum"))
	}))
	defer node.Close()
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.Listener.Addr().String())))
	long := strings.Repeat("x", 200<<10)
	request, err := http.NewRequest(http.MethodPut, "http://"+proxy.Addr()+"/kv/a", io.MultiReader(strings.NewReader(long)))
	if err != nil {
		t.Fatal(err)
	}
	request.Trailer = http.Header{"X-Sum": {"42"}}
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: wait.Limit}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if body, err := io.ReadAll(response.Body); err != nil || string(body) != long || response.Trailer.Get("X-Saw") != "42" {
		t.Errorf("got %d bytes, %v, trailers %v", len(body), err, response.Trailer)
	}
}

// TestInterimResponses checks that interim responses are forwarded at once, without hop-by-hop fields, and at most
// forward.InterimsMax.
func TestInterimResponses(t *testing.T) {
	t.Parallel()
	proceed := make(chan struct{})
	node := startNode(t, func(conn net.Conn, _ int, request received) bool {
		if strings.Contains(request.raw, "/kv/many") {
			_, _ = io.WriteString(conn, strings.Repeat("HTTP/1.1 102 Processing\r\n\r\n", forward.InterimsMax+10))
		} else {
			_, _ = io.WriteString(conn, "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\nConnection: b\r\nB: c\r\nStead-Epoch: 1\r\nContent-Length: 7\r\n\r\n")
			select {
			case <-proceed:
			case <-t.Context().Done():
			}
		}
		_, err := io.WriteString(conn, okResponse)
		return err == nil
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, getA)
	const hints = "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
	got := make([]byte, len(hints))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != hints {
		t.Fatalf("got %q, %v", got, err)
	}
	close(proceed)
	if got, _ := listenFor(t, conn, okResponse); got != okResponse {
		t.Errorf("the response is %q", got)
	}
	if got, _ := talk(t, proxy, "GET /kv/a HTTP/1.0\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.1 200") {
		t.Errorf("a client of HTTP/1.0 got %q", got)
	}
	if got, _ := talkFor(t, proxy, "GET /kv/many HTTP/1.1\r\nHost: h\r\n\r\n", okResponse); strings.Count(got, " 102 ") != forward.InterimsMax || !strings.HasSuffix(got, okResponse) {
		t.Errorf("%d interim responses were forwarded, and %q", strings.Count(got, " 102 "), got[max(0, len(got)-80):])
	}
}

// TestEndlessInterimResponses checks that Deadline ends a request whose node sends only interim responses.
func TestEndlessInterimResponses(t *testing.T) {
	t.Parallel()
	node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		for {
			if _, err := io.WriteString(conn, strings.Repeat("HTTP/1.1 102 Processing\r\nA: b\r\n\r\n", 100)); err != nil {
				return false
			}
		}
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	for _, request := range []string{"GET /kv/a HTTP/1.1\r\n\r\n", "PUT /kv/a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n"} {
		for deadline := 200 * time.Millisecond; ; deadline *= 2 {
			setDeadline(t, proxy, deadline)
			conn := dial(t, proxy)
			send(t, conn, strings.Replace(request, "\r\n", "\r\nHost: h\r\nConnection: close\r\n", 1))
			got, err := io.ReadAll(conn)
			interims := strings.Count(string(got), " 102 ")
			if interims < forward.InterimsMax && deadline < wait.Limit/2 {
				continue // the machine was too slow to forward them in time
			}
			if interims != forward.InterimsMax || !strings.Contains(string(got), "HTTP/1.1 504 Gateway Timeout\r\n") || err != nil {
				t.Errorf("got %q, %v", got, err)
			}
			break
		}
	}
	wait.For(t, "the end of the connections", func() bool { return node.connections() == 0 })
}
