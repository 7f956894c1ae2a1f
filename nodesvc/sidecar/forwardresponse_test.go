package sidecar

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// The client receives the response as the service has sent it, except for headers of Stead.
func TestResponseIsNotChanged(t *testing.T) {
	t.Parallel()
	sidecar := openInFrontOf(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Stead-Epoch", "99")
		w.Header().Set("Stead-Owner", "mallory")
		w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
		w.Header().Set("Trailer", "X-Sum")
		if r.URL.Path == "/421" {
			w.WriteHeader(http.StatusMisdirectedRequest)
		}
		_, _ = io.WriteString(w, "body")
		w.Header().Set("X-Sum", "7")
	})
	got := get(t, sidecar.Addr(), "/")
	if got.status != 200 || got.body != "body" || got.header.Get("Stead-Epoch") != "1" || got.header.Get("Stead-Owner") != "" ||
		len(got.header["Set-Cookie"]) != 2 {
		t.Errorf("%+v", got)
	}
	if own := get(t, sidecar.Addr(), "/421"); own.status != 421 || own.header.Get("Stead-Epoch") != "" {
		t.Errorf("a response 421 of the service: %+v", own)
	}
}

// The sidecar adds no Content-Type to a response without one, also not after an interim response.
func TestNoContentTypeIsAdded(t *testing.T) {
	t.Parallel()
	sidecar := openInFrontOf(t, func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		if r.URL.Path == "/interim" {
			_, _ = io.WriteString(conn, "HTTP/1.1 103 Early Hints\r\n\r\n")
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n<html>")
		_ = conn.Close()
	})
	for range 50 { // the head arrives before the body, or together with it
		for _, path := range []string{"/", "/interim"} {
			if got := get(t, sidecar.Addr(), path); got.status != 200 || got.body != "<html>" || got.header["Content-Type"] != nil {
				t.Fatalf("%s: %+v", path, got)
			}
		}
	}
}

// If the service does not complete its response, the client notices it.
func TestIncompleteResponse(t *testing.T) {
	t.Parallel()
	sidecar := openInFrontOf(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/half" {
			_, _ = io.WriteString(w, "half")
			_ = http.NewResponseController(w).Flush()
		}
		panic(http.ErrAbortHandler)
	})
	if got, err := try(http.MethodGet, sidecar.Addr(), "/half", nil); err == nil {
		t.Errorf("an incomplete response was read as %+v", got)
	}
	got := get(t, sidecar.Addr(), "/nothing")
	if got.status != 502 || !strings.Contains(got.body, string(api.CodeOwnerFailed)) || got.header.Get("Retry-After") != "" {
		t.Errorf("without a response from the service: %+v", got)
	}
}

// Trailers pass in both directions, also if their names were not announced.
func TestTrailers(t *testing.T) {
	t.Parallel()
	sidecar := openInFrontOf(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/announced" {
			w.Header().Set("Trailer", "X-Sum")
		}
		_, _ = io.WriteString(w, "body")
		w.Header().Set("X-Sum", r.Trailer.Get("X-Sum"))
		w.Header().Set(http.TrailerPrefix+"X-Other", "8")
		_ = http.NewResponseController(w).Flush()
	})
	for path, want := range map[string]string{"/announced": "7", "/": ""} {
		conn := connect(t, sidecar, "POST "+path+" HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\nTrailer: X-Sum\r\nTransfer-Encoding: chunked\r\n\r\n"+
			"2\r\nhi\r\n0\r\nX-Sum: 7\r\n\r\n")
		got, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(got.Body)
		if string(body) != "body" || err != nil || got.Trailer.Get("X-Sum") != want || got.Trailer.Get("X-Other") != "8" {
			t.Errorf("%s: %s, %v, trailers %v", path, body, err, got.Trailer)
		}
	}
}

// Responses of all forms reach the client as the service meant them.
func TestResponseForms(t *testing.T) {
	t.Parallel()
	sidecar, _ := openInFrontOfRaw(t, func(conn net.Conn, r *http.Request, _ *bufio.Reader) {
		raw, _ := url.QueryUnescape(r.URL.RawQuery)
		_, _ = io.WriteString(conn, raw)
	})
	run := func(method, raw string, status int, length int64, body string, header ...string) {
		t.Helper()
		conn := connect(t, sidecar, method+" /?"+url.QueryEscape(raw)+" HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\n\r\n")
		got, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(got.Body)
		if got.StatusCode != status || got.ContentLength != length || string(content) != body || err != nil {
			t.Errorf("%s %q: %s, length %d, %q, %v", method, raw, got.Status, got.ContentLength, content, err)
		}
		for _, line := range header {
			if name, value, _ := strings.Cut(line, ": "); got.Header.Get(name) != value {
				t.Errorf("%s %q: %s: %q, want %q", method, raw, name, got.Header.Get(name), value)
			}
		}
	}
	run("GET", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nX-Long: a\r\n\t b\r\n\r\nhi", 200, 2, "hi", "X-Long: a    b")
	run("GET", "HTTP/1.0 200 OK\r\nServer: old\r\n\r\nuntil the end", 200, -1, "until the end", "Server: old")
	run("GET", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n", 200, 2, "hi")
	run("HEAD", "HTTP/1.1 200 OK\r\nContent-Length: 1234\r\n\r\n", 200, 1234, "")
	run("GET", "HTTP/1.1 204 No Content\r\nX-A: 1\r\n\r\n", 204, 0, "", "X-A: 1")
	run("GET", "HTTP/1.1 304 Not Modified\r\nEtag: \"1\"\r\n\r\n", 304, 0, "", "Etag: \"1\"")
	run("GET", "HTTP/1.1 200 OK\r\nConnection: X-Hop\r\nX-Hop: 1\r\nKeep-Alive: timeout=5\r\nContent-Length: 0\r\n\r\n", 200, 0, "", "X-Hop: ", "Keep-Alive: ")
}
