package kv

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
)

// An entry is created, read, replaced and deleted.
func TestEntry(t *testing.T) {
	onBothStores(t, func(t *testing.T, server *Server) {
		expect(t, "GET without an entry", do(t, server, "GET", "/kv/a", ""), 404, api.CodeNotFound)
		expect(t, "HEAD without an entry", do(t, server, "HEAD", "/kv/a", ""), 404, "")
		expect(t, "DELETE without an entry", do(t, server, "DELETE", "/kv/a", ""), 404, api.CodeNotFound)

		created := do(t, server, "PUT", "/kv/a", "one", "Content-Type: text/plain")
		expect(t, "create", created, 201, "")
		got := do(t, server, "GET", "/kv/a", "")
		expect(t, "get", got, 200, "")
		if got.body != "one" || got.header.Get("Content-Type") != "text/plain" || got.header.Get("ETag") != created.header.Get("ETag") ||
			got.header.Get(api.HeaderEpoch) != "1" {
			t.Errorf("get: %+v", got)
		}
		head := do(t, server, "HEAD", "/kv/a", "")
		if head.status != 200 || head.body != "" || head.header.Get("Content-Length") != "3" || head.header.Get("ETag") != got.header.Get("ETag") {
			t.Errorf("head: %+v", head)
		}

		replaced := do(t, server, "PUT", "/kv/a", "one")
		expect(t, "replace", replaced, 204, "")
		if replaced.header.Get("ETag") == created.header.Get("ETag") {
			t.Error("two writes have the same ETag")
		}
		if got := do(t, server, "GET", "/kv/a", ""); got.header.Get("Content-Type") != contentTypeDefault {
			t.Errorf("type of a value without one: %v", got.header)
		}
		deleted := do(t, server, "DELETE", "/kv/a", "")
		expect(t, "delete", deleted, 204, "")
		if deleted.header.Get("ETag") != "" {
			t.Error("the response to a deletion has an ETag")
		}
		expect(t, "get deleted", do(t, server, "GET", "/kv/a", ""), 404, api.CodeNotFound)
		expect(t, "create again", do(t, server, "PUT", "/kv/a", ""), 201, "")
		if got := do(t, server, "GET", "/kv/a", ""); got.status != 200 || got.body != "" {
			t.Errorf("an empty value: %+v", got)
		}
	})
}

// Entries with the same name and different sharding keys are different.
func TestSameNameWithOtherKeys(t *testing.T) {
	onBothStores(t, func(t *testing.T, server *Server) {
		for _, key := range []string{"acme", "acm", "%00", "%C3%BC%2F"} {
			if got, err := try(server, "PUT", "/kv/e", strings.NewReader("of "+key), "Stead-Key: "+key); err != nil || got.status != 201 {
				t.Errorf("put of %s: %v %v", key, got, err)
			}
		}
		for _, key := range []string{"acme", "acm", "%00", "%C3%BC%2F"} {
			if got, err := try(server, "GET", "/kv/e", nil, "Stead-Key: "+key); err != nil || got.body != "of "+key {
				t.Errorf("get of %s: %v %v", key, got, err)
			}
		}
	})
}

// A name may have any bytes.
func TestBinaryNames(t *testing.T) {
	onBothStores(t, func(t *testing.T, server *Server) {
		names := []string{".", "..", "a/b", "a//b", "a b", "a+b", "%", "%2F", "é", "\x00", "\xff\xfe", "?", "#", ";", "key", "\r\n"}
		for _, name := range names {
			expect(t, fmt.Sprintf("put %q", name), do(t, server, "PUT", "/kv/"+escapeAll(name), name), 201, "")
		}
		for _, name := range names {
			if got := do(t, server, "GET", "/kv/"+escapeAll(name), ""); got.status != 200 || got.body != name {
				t.Errorf("%q: %d %q", name, got.status, got.body)
			}
		}
	})
}

// escapeAll percent-encodes every byte of a name.
func escapeAll(name string) string {
	var text strings.Builder
	for _, c := range []byte(name) {
		fmt.Fprintf(&text, "%%%02X", c)
	}
	return text.String()
}

// Invalid requests store nothing, and the responses say what is wrong.
func TestInvalidRequests(t *testing.T) {
	server := openServer(t, "")
	expect(t, "no name", do(t, server, "PUT", "/kv/", "x"), 400, api.CodeInvalid)
	expect(t, "long name", do(t, server, "PUT", "/kv/"+strings.Repeat("n", nameLengthMax+1), "x"), 400, api.CodeInvalid)
	expect(t, "longest name", do(t, server, "PUT", "/kv/"+strings.Repeat("%FF", nameLengthMax), "x"), 201, "")
	expect(t, "two segments", do(t, server, "PUT", "/kv/a/b", "x"), 404, api.CodeNotFound)
	expect(t, "path without a name", do(t, server, "GET", "/kv", ""), 404, api.CodeNotFound)
	expect(t, "root", do(t, server, "GET", "/", ""), 404, api.CodeNotFound)
	expect(t, "query is no part of the name", do(t, server, "PUT", "/kv/q?x=/y", "x"), 201, "")
	expect(t, "found without query", do(t, server, "GET", "/kv/q", ""), 200, "")

	post := do(t, server, "POST", "/kv/a", "x")
	expect(t, "post", post, 405, api.CodeMethodNotAllowed)
	if post.header.Get("Allow") != "GET, HEAD, PUT, DELETE" {
		t.Errorf("post allows %q", post.header.Get("Allow"))
	}
	direct, err := try(server, "GET", "/kv/a", nil)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "without a proxy", direct, 400, api.CodeNoKey)
	if !strings.Contains(direct.body, `"next":"send the request to a proxy`) {
		t.Errorf("without a proxy: %s", direct.body)
	}
	expect(t, "encoded content", do(t, server, "PUT", "/kv/a", "x", "Content-Encoding: gzip"), 400, api.CodeInvalid)
	expect(t, "partial content", do(t, server, "PUT", "/kv/a", "x", "Content-Range: bytes 0-0/2"), 400, api.CodeInvalid)
	expect(t, "long type", do(t, server, "PUT", "/kv/a", "x", "Content-Type: "+strings.Repeat("t", 256)), 400, api.CodeInvalid)
	expect(t, "malformed condition", do(t, server, "PUT", "/kv/a", "x", "If-Match: abc"), 400, api.CodeInvalid)
	expect(t, "nothing was stored", do(t, server, "GET", "/kv/a", ""), 404, api.CodeNotFound)
}

// Paths are not cleaned: names that net/http would change or redirect are different.
func TestRawPaths(t *testing.T) {
	server := openServer(t, "")
	run := func(target string, status int) {
		t.Helper()
		if got := sendRaw(t, server, "PUT "+target+" HTTP/1.1\r\nHost: x\r\nStead-Key: acme\r\nContent-Length: 1\r\nConnection: close\r\n\r\nx", keepOpen); got.StatusCode != status {
			t.Errorf("%s: %s, want %d", target, got.Status, status)
		}
	}
	run("/kv/.", 201)
	run("/kv/..", 201)
	run("/kv/%2E", 204) // the same name as "."
	run("/kv/a;b=c", 201)
	run("/kv/a%3Bb%3Dc", 204)
	run("/kv//a", 404)
	run("/kv/../kv/a", 404)
	run("//kv/a", 404)
	run("http://elsewhere/kv/absolute", 201)
	run("http://elsewhere?x=/kv/absolute", 404)
	run("/kv/%zz", 400)
	run("*", 404)
}

// keepOpen does nothing. With (*net.TCPConn).CloseWrite in its place, the server sees the end of the request.
func keepOpen(*net.TCPConn) error { return nil }

// sendRaw sends a request without changing it, calls afterwards, and returns the head of the response.
func sendRaw(t *testing.T, server *Server, request string, afterwards func(*net.TCPConn) error) *http.Response {
	t.Helper()
	connection, err := net.Dial("tcp", server.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	if _, err := io.WriteString(connection, request); err != nil {
		t.Fatal(err)
	}
	if err := afterwards(connection.(*net.TCPConn)); err != nil {
		t.Fatal(err)
	}
	got, err := http.ReadResponse(bufio.NewReader(connection), nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = got.Body.Close()
	return got
}

// A request whose body is incomplete does not change the entry.
func TestIncompleteBody(t *testing.T) {
	onBothStores(t, func(t *testing.T, server *Server) {
		expect(t, "first", do(t, server, "PUT", "/kv/a", "complete"), 201, "")
		head := "PUT /kv/a HTTP/1.1\r\nHost: x\r\nStead-Key: acme\r\n"
		for name, request := range map[string]string{
			"length":     head + "Content-Length: 10\r\n\r\nhalf",
			"chunk":      head + "Transfer-Encoding: chunked\r\n\r\n8\r\nhalf",
			"last chunk": head + "Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n",
			"trailer":    head + "Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n0\r\n",
		} {
			if got := sendRaw(t, server, request, (*net.TCPConn).CloseWrite); got.StatusCode != 400 {
				t.Errorf("%s: %s", name, got.Status)
			}
		}
		if got := do(t, server, "GET", "/kv/a", ""); got.body != "complete" {
			t.Errorf("an incomplete body was stored: %q", got.body)
		}
	})
}

// Values may have up to valueSizeMax bytes, with or without a Content-Length.
func TestLargeValues(t *testing.T) {
	tier.Long(t)
	onBothStores(t, func(t *testing.T, server *Server) {
		isOnDisk := strings.HasSuffix(t.Name(), "/disk")
		value := make([]byte, valueSizeMax+1)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value)
		put := func(size int, chunked bool) (response, error) {
			var body io.Reader = bytes.NewReader(value[:size])
			if chunked {
				body = struct{ io.Reader }{body}
			}
			return try(server, "PUT", "/kv/big", body, "Stead-Key: acme", "Expect: 100-continue")
		}
		for _, size := range []int{1 << 20, valueSizeMax} {
			for _, chunked := range []bool{false, true} {
				if size == valueSizeMax && chunked == isOnDisk {
					continue // each store and each framing gets the largest value once
				}
				if got, err := put(size, chunked); err != nil || got.status/100 != 2 {
					t.Fatalf("%d bytes: %d %v", size, got.status, err)
				}
				if got := do(t, server, "GET", "/kv/big", ""); got.body != string(value[:size]) {
					t.Errorf("a value of %d bytes was read as %d", size, len(got.body))
				}
			}
		}
		for _, chunked := range []bool{false, true} {
			got, err := put(valueSizeMax+1, chunked)
			if err != nil {
				t.Fatal(err)
			}
			expect(t, "one byte too many", got, 413, api.CodeValueTooLarge)
		}
		if got := do(t, server, "GET", "/kv/big", ""); len(got.body) != valueSizeMax {
			t.Errorf("after a refused write the value has %d bytes", len(got.body))
		}
	})
}

// The guard refuses a request before the client sends its body.
func TestRefusedBeforeBody(t *testing.T) {
	server := openServer(t, "")
	got := sendRaw(t, server, "PUT /kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10000000\r\nExpect: 100-continue\r\n\r\n", keepOpen)
	if got.StatusCode != 400 {
		t.Errorf("the first response is %s", got.Status)
	}
}

// If-Match and If-None-Match allow a client to read only what has changed, and to write only what has not.
func TestConditionalRequests(t *testing.T) {
	onBothStores(t, func(t *testing.T, server *Server) {
		expect(t, "If-Match without an entry", do(t, server, "PUT", "/kv/a", "x", "If-Match: *"), 412, api.CodePrecondition)
		created := do(t, server, "PUT", "/kv/a", "1", "If-None-Match: *")
		expect(t, "create only", created, 201, "")
		old := created.header.Get("ETag")
		refused := do(t, server, "PUT", "/kv/a", "2", "If-None-Match: *")
		expect(t, "create again", refused, 412, api.CodePrecondition)
		if refused.header.Get("ETag") != old {
			t.Error("the refusal does not have the present ETag")
		}
		cached := do(t, server, "GET", "/kv/a", "", "If-None-Match: "+old)
		if cached.status != 304 || cached.body != "" || cached.header.Get("ETag") != old {
			t.Errorf("cached: %+v", cached)
		}
		expect(t, "cached, weakly", do(t, server, "HEAD", "/kv/a", "", `If-None-Match: "x", W/`+old), 304, "")
		expect(t, "swap", do(t, server, "PUT", "/kv/a", "2", "If-Match: "+old), 204, "")
		expect(t, "swap again", do(t, server, "PUT", "/kv/a", "3", "If-Match: "+old), 412, api.CodePrecondition)
		expect(t, "changed", do(t, server, "GET", "/kv/a", "", "If-None-Match: "+old), 200, "")
		expect(t, "range of old", do(t, server, "GET", "/kv/a", "", "If-Match: "+old), 412, api.CodePrecondition)
		expect(t, "delete old", do(t, server, "DELETE", "/kv/a", "", "If-Match: "+old), 412, api.CodePrecondition)
		expect(t, "delete unless", do(t, server, "DELETE", "/kv/a", "", "If-None-Match: *"), 412, api.CodePrecondition)
		expect(t, "delete any", do(t, server, "DELETE", "/kv/a", "", "If-Match: *"), 204, "")
		expect(t, "delete again", do(t, server, "DELETE", "/kv/a", "", "If-Match: *"), 404, api.CodeNotFound)
	})
}

// Of several concurrent writers with the same condition exactly one succeeds.
func TestConcurrentConditionalWrites(t *testing.T) {
	onBothStores(t, func(t *testing.T, server *Server) {
		const writers, rounds = 16, 10
		condition := "If-None-Match: *"
		for round := range rounds {
			var succeeded atomic.Int32
			var running sync.WaitGroup
			for writer := range writers {
				running.Go(func() {
					body := fmt.Sprintf("%d of %d", writer, round)
					got, err := try(server, "PUT", "/kv/contended", strings.NewReader(body), "Stead-Key: acme", condition)
					switch {
					case err != nil:
						t.Error(err)
					case got.status/100 == 2:
						succeeded.Add(1)
					case got.status != 412:
						t.Errorf("%d %s", got.status, got.body)
					}
				})
			}
			running.Wait()
			if succeeded.Load() != 1 {
				t.Errorf("round %d: %d writers succeeded", round, succeeded.Load())
			}
			condition = "If-Match: " + do(t, server, "HEAD", "/kv/contended", "").header.Get("ETag")
		}
	})
}

// The server has its own paths for health checks, its slots and metrics.
func TestAdministrativePaths(t *testing.T) {
	server := openServer(t, "")
	expect(t, "livez", doWithoutKey(t, server, "GET", "/livez", ""), 200, "")
	expect(t, "readyz", doWithoutKey(t, server, "GET", "/readyz", ""), 200, "")
	expect(t, "post livez", doWithoutKey(t, server, "POST", "/livez", ""), 405, api.CodeMethodNotAllowed)
	slots := doWithoutKey(t, server, "GET", "/v1/slots", "")
	if !strings.HasPrefix(slots.body, `{"node":"n0","version":{"generation":1,"number":1},"slots":[{"slot":0,"epoch":1},{"slot":1,"epoch":1},`) {
		t.Errorf("slots: %.200s", slots.body)
	}
	do(t, server, "BREW", "/kv/a", "")
	metrics := doWithoutKey(t, server, "GET", "/metrics", "").body
	for _, line := range []string{
		`stead_node_slots 256`, `stead_node_ring_version 1`, `stead_node_registrations_total 1`,
		`stead_kv_requests_total{method="GET",status="200"} 3`, `stead_kv_requests_total{method="other",status="405"} 2`,
	} {
		if !strings.Contains(metrics, line+"\n") {
			t.Errorf("metrics lack %s", line)
		}
	}
}

// The server fails with its store.
func TestFailedStoreFailsServer(t *testing.T) {
	if !isBreakingStore(t) {
		return
	}
	server := openServer(t, "")
	cause := errors.New("cannot write store: the disk has failed")
	_ = server.store.Fail("write", cause)
	<-server.Done()
	if !errors.Is(server.Err(), cause) {
		t.Errorf("the server has failed with %v", server.Err())
	}
}

// Any name can be written in a path and read from it.
func FuzzName(f *testing.F) {
	f.Add("/kv/a", []byte("a/b"))
	f.Add("/kv/%2e%2E", []byte{0, 0xff})
	f.Add("/kv/a+b", []byte(".."))
	f.Fuzz(func(t *testing.T, path string, name []byte) {
		if len(name) > 0 && len(name) <= nameLengthMax {
			got, problem := readName(rawPath("/kv/" + url.PathEscape(string(name)) + "?x=/"))
			if problem != nil || !bytes.Equal(got, name) {
				t.Fatalf("%q was read as %q, %v", name, got, problem)
			}
			if got, problem := readName(rawPath("/kv/" + escapeAll(string(name)))); problem != nil || !bytes.Equal(got, name) {
				t.Fatalf("%q, completely encoded, was read as %q, %v", name, got, problem)
			}
		}
		got, problem := readName(rawPath(path))
		if problem != nil {
			if problem.Status != 400 && problem.Status != 404 {
				t.Fatalf("%q: %v", path, problem)
			}
			return
		}
		if len(got) == 0 || len(got) > nameLengthMax {
			t.Fatalf("%q: a name of %d bytes", path, len(got))
		}
	})
}
