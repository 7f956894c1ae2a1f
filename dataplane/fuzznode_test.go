package dataplane

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// nextResponse is the response of FuzzNode's node to the request after the one that is checked.
const nextResponse = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nnext"

// FuzzNode makes a node respond with arbitrary bytes. The client must receive the response that net/http parses from
// them if it accepts them, one of the proxy's own, or one that is visibly cut short. Data after the response must not become the response
// to the client's next request.
func FuzzNode(f *testing.F) {
	responseExamples(func(data string) {
		for i := range firstRequests {
			f.Add([]byte(data), byte(i))
		}
	})
	toleratedResponses(func(r tolerated) {
		f.Add([]byte(r.data), byte(0))
	})
	brokenResponses(func(name, data string) {
		if len(data) <= parseMax/2 {
			f.Add([]byte(data), byte(len(name)))
		}
	})
	var response atomic.Pointer[[]byte]
	script := func(w io.Writer, _ int, request *http.Request) (keepAlive bool) {
		data := []byte(nextResponse)
		if request.URL.Path == "/kv/a" {
			data = *response.Load()
		}
		_, err := w.Write(data)
		_, _, framed := finalResponse(data, request.Method)
		return err == nil && framed
	}
	node := plainPipeline(f, script, func(c *Config) {
		c.Deadline, c.StreamTimeout, c.Trail = wait.Limit/2, wait.Limit/2, forward.ForwardingConfig{}
	})
	f.Fuzz(func(t *testing.T, data []byte, requestIndex byte) {
		if len(data) > parseMax/2 {
			return
		}
		response.Store(&data)
		request := firstRequests[int(requestIndex)%len(firstRequests)]
		x := node.run(t, []byte(request+"GET /kv/next HTTP/1.1\r\nHost: h\r\n\r\n"))
		if x.left || errors.Is(x.err, syscall.ECONNRESET) {
			return
		}
		method, _, _ := strings.Cut(request, " ")
		x.checkRelayed(t, data, method)
	})
}

// firstRequests are requests to which the node responds with arbitrary bytes.
var firstRequests = []string{
	getA, "HEAD /kv/a HTTP/1.1\r\nHost: h\r\n\r\n", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nhi",
	"PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n", "GET /kv/a HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
}

// finalResponse returns the first response that is not interim, as parsed by net/http. framed reports whether its end
// can be recognized without the end of the connection.
func finalResponse(data []byte, method string) (response *http.Response, body []byte, framed bool) {
	for reader := bufio.NewReaderSize(bytes.NewReader(data), parseMax); ; {
		response, err := http.ReadResponse(reader, &http.Request{Method: method})
		if err != nil {
			return nil, nil, false
		}
		if response.StatusCode < 200 {
			continue
		}
		body, err := io.ReadAll(response.Body)
		if err != nil {
			return nil, nil, false
		}
		framed = response.ContentLength >= 0 || len(response.TransferEncoding) > 0 || method == http.MethodHead
		return response, body, framed
	}
}

// checkRelayed checks that the client received the node's response to its first request, and the right one to its second.
func (x *exchanged) checkRelayed(t *testing.T, data []byte, method string) {
	t.Helper()
	reader := bufio.NewReaderSize(bytes.NewReader(x.got), parseMax)
	response := &http.Response{}
	for response.StatusCode < 200 {
		var err error
		if response, err = http.ReadResponse(reader, &http.Request{Method: method}); err != nil {
			t.Fatalf("for %q the client received %q: %v", data, x.got, err)
		}
	}
	body, err := io.ReadAll(response.Body)
	rest, _ := io.ReadAll(reader)
	switch {
	case err != nil && len(rest) == 0:
		return // visibly cut short
	case response.Close && len(rest) > 0, !response.Close && string(rest) != nextResponse:
		t.Fatalf("for %q the client received %q", data, x.got)
	case response.StatusCode >= 500 && response.Header.Get("Content-Type") == api.ProblemType:
		return // may be the proxy's own
	}
	sent, sentBody, _ := finalResponse(data, method)
	if sent == nil || !sent.ProtoAtLeast(1, 1) && bytes.Contains(bytes.ToLower(data), []byte("transfer-encoding")) {
		return // net/http refuses the response, or ignores its chunks, but the proxy does not
	}
	if sent.StatusCode != response.StatusCode || !bytes.Equal(sentBody, body) {
		t.Fatalf("for %q the client received %q", data, x.got)
	}
}

// responseExamples calls f for responses of nodes, valid and invalid.
func responseExamples(f func(data string)) {
	const ok = "HTTP/1.1 200 OK\r\n"
	f(ok + "Content-Length: 2\r\n\r\nok")
	f(ok + "Content-Length: 2\r\n\r\nok" + ok + "Content-Length: 4\r\n\r\nevil")
	f(ok + "Transfer-Encoding: chunked\r\nTrailer: A\r\n\r\n2;a=\"b\"\r\nok\r\n0\r\nA: b\r\n\r\n")
	f(ok + "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n" + ok + "\r\n")
	f(ok + "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n")
	f(ok + "\r\nuntil the end")
	f("HTTP/1.0 200 OK\r\nConnection: keep-alive\r\nContent-Length: 2\r\n\r\nok")
	f("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n" + ok + "Content-Length: 2\r\n\r\nok")
	f("HTTP/1.1 100 Continue\r\nContent-Length: 2\r\n\r\nok" + ok + "Content-Length: 2\r\n\r\nok")
	f("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	f("HTTP/1.1 204 No Content\r\nContent-Length: 2\r\n\r\nok")
	f("HTTP/1.1 304 Not Modified\r\nContent-Length: 2\r\n\r\nok")
	f("HTTP/1.1 205 Reset Content\r\nContent-Length: 0\r\n\r\n")
	f(ok + "Content-Length: 10\r\n\r\nok")
	f(ok + "Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n")
	f(ok + "Content-Length: 2\r\nContent-Length: 3\r\n\r\nok!")
	f(ok + "Content-Length: -2\r\n\r\nok")
	f(ok + "Content-Length: 2\r\nA: b\rSet-Cookie: c\r\n\r\nok")
	f(ok + "Content-Length: 2\r\nConnection: close, a\r\nA: b\r\nStead-Epoch: 9\r\nKeep-Alive: 1\r\n\r\nok")
	f("HTTP/1.1 421 Misdirected Request\r\nContent-Length: 0\r\n\r\n")
	f("HTTP/1.1 200\nContent-Length: 2\n\nok")
	f("")
}
