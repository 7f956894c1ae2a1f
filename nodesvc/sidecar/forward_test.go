package sidecar

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
)

// openInFrontOf opens a sidecar for a service, and waits until the node has registered.
func openInFrontOf(t *testing.T, service http.HandlerFunc) *Sidecar {
	t.Helper()
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != healthPathDefault {
			service(w, r)
		}
	}))
	t.Cleanup(upstream.Close)
	control := newTestControl()
	sidecar := openSidecar(t, testConfig(control, strings.TrimPrefix(upstream.URL, "http://")))
	control.await(t, "beat")
	return sidecar
}

// The service receives the request as the client has sent it.
func TestRequestIsNotChanged(t *testing.T) {
	t.Parallel()
	var received *http.Request
	sidecar := openInFrontOf(t, func(_ http.ResponseWriter, r *http.Request) { received = r })
	run := func(target string, header ...string) *http.Request {
		t.Helper()
		connection, err := net.Dial("tcp", sidecar.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer connection.Close()
		head := "GET " + target + " HTTP/1.1\r\nHost: shop.example\r\nStead-Key: acme\r\n" + strings.Join(append(header, ""), "\r\n")
		if _, err := io.WriteString(connection, head+"\r\n"); err != nil {
			t.Fatal(err)
		}
		got, err := http.ReadResponse(bufio.NewReader(connection), nil)
		if err != nil {
			t.Fatal(err)
		}
		_ = got.Body.Close()
		if got.StatusCode != 200 || received.RequestURI != target || received.Host != "shop.example" {
			t.Errorf("%s: %s, received as %s for %s", target, got.Status, received.RequestURI, received.Host)
		}
		return received
	}
	for _, target := range []string{
		"/", "/a", "/a/", "//a//b", "/a/../b/./c", "/a%2Fb%2fc", "/%41", "/a;b;c?d;e", "/a?", "/a?x=%zz&y", "/a|b^c\"", "/\xc3\xbc",
	} {
		run(target)
	}
	request := run("/a")
	want := []string{"Stead-Key"}
	var names []string
	for name := range request.Header {
		names = append(names, name)
	}
	if slices.Sort(names); !slices.Equal(names, want) {
		t.Errorf("the service received the headers %v, want %v", names, want)
	}
	request = run("/a", "Stead-Slot: "+slotOf(t, sidecar), "Stead-Epoch: 1", "X-Forwarded-For: 192.0.2.1", "Forwarded: for=192.0.2.1",
		"Accept-Encoding: zstd", "User-Agent: test", "Connection: X-Hop", "X-Hop: 1")
	for name, value := range map[string]string{
		"Stead-Epoch": "1", "X-Forwarded-For": "192.0.2.1", "Forwarded": "for=192.0.2.1", "Accept-Encoding": "zstd",
		"User-Agent": "test", "X-Hop": "", "X-Forwarded-Proto": "",
	} {
		if got := request.Header.Get(name); got != value {
			t.Errorf("the service received %s: %q, want %q", name, got, value)
		}
	}
}

func slotOf(t *testing.T, sidecar *Sidecar) string {
	t.Helper()
	return fmt.Sprint(sidecar.node.View().Slot([]byte("acme")))
}

// Both bodies are streamed: the service can respond to a part of the request.
func TestBodiesAreStreamed(t *testing.T) {
	t.Parallel()
	sidecar := openInFrontOf(t, func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		lines := bufio.NewReader(r.Body)
		for {
			line, err := lines.ReadString('\n')
			if err != nil {
				return
			}
			_, _ = io.WriteString(w, "echo "+line)
			_ = http.NewResponseController(w).Flush()
		}
	})
	body, client := io.Pipe()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+sidecar.Addr()+"/", body)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set(api.HeaderKey, "acme")
	transport := &http.Transport{DisableKeepAlives: true}
	go func() { _, _ = io.WriteString(client, "one\n") }()
	got, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	responses := bufio.NewReader(got.Body)
	expect := func(want string) {
		t.Helper()
		if line, err := responses.ReadString('\n'); line != want {
			t.Errorf("%q, %v, want %q", line, err, want)
		}
	}
	expect("echo one\n")
	_, _ = io.WriteString(client, "two\n")
	expect("echo two\n")
	_ = client.Close()
	if rest, err := io.ReadAll(responses); len(rest) > 0 || err != nil {
		t.Errorf("%q, %v", rest, err)
	}
}

// If the client does not complete its request, the service notices it.
func TestIncompleteRequest(t *testing.T) {
	t.Parallel()
	read := make(chan error, 1)
	sidecar := openInFrontOf(t, func(_ http.ResponseWriter, r *http.Request) {
		_, err := io.ReadAll(r.Body)
		read <- err
	})
	connection, err := net.Dial("tcp", sidecar.Addr())
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(connection, "POST / HTTP/1.1\r\nHost: x\r\nStead-Key: acme\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n")
	_ = connection.Close()
	if err := <-read; err == nil {
		t.Error("the service read an incomplete body without an error")
	}
}

// The service does not receive a request that the guard refuses.
func TestGuardRefuses(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	sidecar := openInFrontOf(t, func(http.ResponseWriter, *http.Request) { requests.Add(1) })
	got := get(t, sidecar.Addr(), "/a", "Stead-Slot: 1000")
	if got.status != 400 || !strings.Contains(got.body, string(api.CodeBadKey)) || requests.Load() != 0 {
		t.Errorf("%+v, the service received %d requests", got, requests.Load())
	}
}

// A response that comes before the whole request was sent reaches the client at once.
func TestEarlyResponse(t *testing.T) {
	t.Parallel()
	sidecar := openInFrontOf(t, func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		_, _ = io.WriteString(w, "too large")
	})
	for _, framing := range []string{"Content-Length: 1000000", "Transfer-Encoding: chunked"} {
		conn := connect(t, sidecar, "POST / HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\n"+framing+"\r\n\r\n")
		got, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if body, err := io.ReadAll(got.Body); got.StatusCode != 413 || string(body) != "too large" || err != nil || !got.Close {
			t.Errorf("%s: %s %s, %v, close %t", framing, got.Status, body, err, got.Close)
		}
	}
}

// The client sends its body after the service has asked for it.
func TestExpectContinue(t *testing.T) {
	t.Parallel()
	sidecar := openInFrontOf(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/refused" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
	})
	request := func(path string) (*bufio.Reader, net.Conn) {
		conn := connect(t, sidecar, "POST "+path+" HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n")
		return bufio.NewReader(conn), conn
	}
	reader, conn := request("/")
	if got, err := http.ReadResponse(reader, nil); err != nil || got.StatusCode != 100 {
		t.Fatalf("%v, %v", got, err)
	}
	_, _ = io.WriteString(conn, "body")
	got, err := http.ReadResponse(reader, nil)
	if err != nil {
		t.Fatal(err)
	}
	if body, _ := io.ReadAll(got.Body); got.StatusCode != 200 || string(body) != "body" {
		t.Errorf("%s %s", got.Status, body)
	}
	reader, _ = request("/refused")
	if got, err := http.ReadResponse(reader, nil); err != nil || got.StatusCode != 401 {
		t.Errorf("%v, %v, want 401 without a body", got, err)
	}
}
