package dataplane

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/tests/wait"
)

const (
	directSize  = api.DirectMin
	directToken = "stead-token=secret"
	goAgent     = "User-Agent: Go-http-client/1.1\r\n"
)

// directRing is a ring of one node in a cluster that transfers bodies of directSize directly.
func directRing(t testing.TB, address string, set func(*api.Settings)) *ring.View {
	t.Helper()
	return viewOf(t, 1, func(table *ring.Table) {
		table.Nodes = []ring.Node{up("n1", address)}
		for slot := range table.Epochs {
			table.Epochs[slot], table.Owners[slot] = 1, 0
		}
	}, func(settings *api.Settings) {
		settings.Direct = directSize
		set(settings)
	})
}

func unchanged(*api.Settings) {}

// serveDirect redirects clients whose body it must not ask for, and otherwise reads the body. Its response says what the proxy has
// allowed.
func serveDirect(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Allowed", r.Header.Get(api.HeaderDirect))
	if r.URL.Path == "/kv/away" {
		time.Sleep(quiet / 3) // a proxy that does not wait for the node would ask for the body
		w.Header().Set("Location", "https://n1.example/kv/away?"+directToken)
		w.WriteHeader(http.StatusTemporaryRedirect)
		_, _ = io.WriteString(w, "elsewhere")
		return
	}
	length, err := io.Copy(io.Discard, r.Body)
	fmt.Fprint(w, length, err)
}

// TestDirectAllowed: the proxy allows a node to redirect only clients that can follow, and only then.
func TestDirectAllowed(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(serveDirect))
	t.Cleanup(node.Close)
	address := node.Listener.Addr().String()
	on, _ := start(t, directRing(t, address, unchanged))
	trusting, _ := start(t, directRing(t, address, unchanged), loopback)
	off, _ := start(t, ringOf(t, 1, 1, up("n1", address)))
	sticky, _ := start(t, directRing(t, address, func(s *api.Settings) { s.NoKey = api.NoKeySticky }))
	const shop = "http://shop.example"
	f := func(proxy *Proxy, line, fields, want string) {
		t.Helper()
		if !strings.Contains(line, " HTTP/") {
			line += " HTTP/1.1"
		}
		body := ""
		if _, length, found := strings.Cut(fields, "Content-Length: "); found && !strings.Contains(fields, "Expect") {
			var size int
			_, _ = fmt.Sscan(length, &size)
			body = strings.Repeat("x", size)
		}
		conn := dial(t, proxy)
		if _, err := io.WriteString(conn, line+"\r\nHost: shop.example\r\nConnection: close\r\n"+fields+"\r\n"+body); err != nil {
			t.Fatal(err)
		}
		reader := bufio.NewReader(conn)
		method, _, _ := strings.Cut(line, " ")
		response, err := http.ReadResponse(reader, &http.Request{Method: method})
		if err == nil && response.StatusCode == http.StatusContinue {
			_, _ = io.WriteString(conn, strings.Repeat("x", directSize))
			response, err = http.ReadResponse(reader, nil)
		}
		if err != nil {
			t.Fatalf("%s with %q: %v", line, fields, err)
		}
		if got := response.Header.Get("X-Allowed"); got != want || response.StatusCode != http.StatusOK {
			t.Errorf("%s with %q: %s, the node is allowed %q, want %q", line, fields, response.Status, got, want)
		}
	}
	f(on, "GET /kv/a", goAgent, shop)
	f(off, "GET /kv/a", goAgent, "")
	f(off, "GET /kv/a", goAgent+"Stead-Direct: yes\r\n", "")
	f(on, "HEAD /kv/a", goAgent, "")
	f(on, "DELETE /kv/a", goAgent, "")
	f(on, "GET /kv/a HTTP/1.0", goAgent, "")

	// Clients that follow no redirects unless told to.
	f(on, "GET /kv/a", "", "")
	f(on, "GET /kv/a", "Stead-Direct: yes\r\n", shop)
	f(on, "GET /kv/a", "Stead-Direct: https://other.example\r\n", "")
	f(on, "GET /kv/a", goAgent+"Stead-Direct: https://other.example\r\n", shop)
	f(on, "GET /kv/a", goAgent+"Stead-Direct: no\r\n", "")
	for _, agent := range []string{"curl/8.5.0", "python-httpx/0.27", "Java-http-client/21", "HTTPie/3.2", "Ruby"} {
		f(on, "GET /kv/a", "User-Agent: "+agent+"\r\n", "")
		f(on, "GET /kv/a", "User-Agent: "+agent+"\r\nstead-direct: YES\r\n", shop)
	}

	// Pages.
	f(on, "GET /kv/a", goAgent+"Origin: http://SHOP.example\r\n", shop)
	for _, fields := range []string{"Origin: https://shop.example\r\n", "Origin: http://app.example\r\n", "Origin: null\r\n"} {
		f(on, "GET /kv/a", goAgent+fields, "")
		f(on, "GET /kv/a", "Stead-Direct: yes\r\n"+fields, "")
	}
	f(on, "GET /kv/a", goAgent+"Sec-Fetch-Mode: cors\r\nSec-Fetch-Dest: empty\r\n", shop)
	f(on, "GET /kv/a", goAgent+"Sec-Fetch-Mode: navigate\r\nSec-Fetch-Dest: document\r\n", shop)
	f(on, "GET /kv/a", goAgent+"Sec-Fetch-Mode: same-origin\r\nSec-Fetch-Dest: empty\r\n", "")
	f(on, "GET /kv/a", goAgent+"Sec-Fetch-Mode: no-cors\r\nSec-Fetch-Dest: style\r\n", "")
	f(on, "GET /kv/a", goAgent+"Sec-Fetch-Mode: no-cors\r\nSec-Fetch-Dest: video\r\nRange: bytes=0-\r\n", "")
	f(on, "GET /kv/a", "User-Agent: Mozilla/5.0\r\nRange: bytes=0-\r\n", "")
	f(on, "GET /kv/a", "User-Agent: Mozilla/5.0\r\nSec-Fetch-Mode: cors\r\nRange: bytes=0-\r\n", shop)
	f(on, "GET /kv/a", goAgent+"Range: bytes=0-\r\n", shop)

	// Uploads.
	large, small := fmt.Sprintf("Content-Length: %d\r\n", directSize), fmt.Sprintf("Content-Length: %d\r\n", directSize-1)
	const expect = goAgent + "Expect: 100-continue\r\n"
	for _, method := range []string{"PUT", "POST", "PATCH"} {
		f(on, method+" /kv/a", expect+large, shop)
	}
	f(on, "PUT /kv/a", goAgent+large, "")
	f(on, "PUT /kv/a", "Stead-Direct: yes\r\n"+large, shop)
	f(on, "PUT /kv/a", "Stead-Direct: yes\r\n"+small, "")
	f(on, "PUT /kv/a", "User-Agent: curl/8.5.0\r\nExpect: 100-continue\r\n"+large, "")
	f(on, "POST /kv/a", expect+"Sec-Fetch-Mode: navigate\r\n"+large, "")
	f(on, "POST /kv/a", "Stead-Direct: yes\r\nContent-Type: application/grpc\r\n"+large, "")
	f(on, "GET /kv/a", "Stead-Direct: yes\r\n"+large, "")
	f(off, "PUT /kv/a", "Stead-Direct: yes\r\n"+large, "")

	// The client's address for the proxy, behind others.
	f(on, "GET /kv/a", goAgent+"X-Forwarded-Proto: https\r\nX-Forwarded-Host: a.example\r\n", shop)
	f(trusting, "GET /kv/a", goAgent+"X-Forwarded-Proto: https\r\nX-Forwarded-Host: a.example:443, b.example\r\nOrigin: https://a.example\r\n", "https://a.example")
	f(trusting, "GET /kv/a", goAgent+"Forwarded: for=1.1.1.1;host=\"a.example:8443\";proto=https, for=1.1.1.2;host=b.example\r\n", "https://a.example:8443")
	f(trusting, "GET /kv/a", goAgent+"X-Forwarded-Host: a b\r\n", "")

	f(sticky, "GET /none", goAgent, "") // it gets a key
	f(sticky, "GET /none", goAgent+"Cookie: "+api.KeyCookie+"=MDEyMzQ1Njc4OWFiY2RlZg\r\n", shop)
}

// TestDirectUploads: an upload's client learns that it should send the body elsewhere before it sends any of it, and gets 100
// (Continue) once the node wants the body.
func TestDirectUploads(t *testing.T) {
	t.Parallel()
	plain := httptest.NewServer(http.HandlerFunc(serveDirect))
	t.Cleanup(plain.Close)
	for name, address := range map[string]string{
		"HTTP/1.1": plain.Listener.Addr().String(), "stead-mux": startMuxed(t, serveDirect), "HTTP/2": startH2C(t, serveDirect),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mux := func(c *Config) {
				patient(c)
				if name == "stead-mux" {
					auto(c)
				}
			}
			path, logged := logToFile(t, accesslog.JSON)
			proxy, _ := start(t, directRing(t, address, unchanged), mux, logged)
			if name == "stead-mux" {
				awaitMux(t, proxy)
			}
			for _, size := range []int{directSize, 2 << 20} {
				testDirectUpload(t, proxy, size)
			}
			cert := newServerCert(t)
			secured, _ := start(t, directRing(t, address, unchanged), mux, cert.security(t))
			testDirectPage(t, cert.client(t), secured)
			wait.For(t, "the redirects in the log", func() bool { return strings.Count(readFile(t, path), `"status":307`) == 4 })
			if log := readFile(t, path); strings.Contains(log, directToken) {
				t.Errorf("the token is logged: %s", log)
			}
		})
	}
}

// testDirectUpload sends requests with a body in HTTP/1.1.
func testDirectUpload(t *testing.T, proxy *Proxy, size int) {
	head := func(path, fields string) string {
		return fmt.Sprintf("PUT %s HTTP/1.1\r\nHost: h\r\n%sContent-Length: %d\r\n\r\n", path, fields, size)
	}
	const expect = goAgent + "Expect: 100-continue\r\n"
	body := strings.Repeat("x", size)
	if response, text := ask(t, proxy, head("/kv/away", expect)); response.StatusCode != 307 || text != "elsewhere" || !strings.Contains(response.Header.Get("Location"), directToken) {
		t.Errorf("%d bytes: got %v %q", size, response, text)
	}
	if response, text := ask(t, proxy, head("/kv/away", "Stead-Direct: yes\r\n")+body); response.StatusCode != 307 || text != "elsewhere" {
		t.Errorf("%d bytes, sent without waiting: got %v %q", size, response, text)
	}
	conn := dial(t, proxy)
	reader := bufio.NewReader(conn)
	_, _ = io.WriteString(conn, head("/kv/a", expect))
	if response, _ := readResponse(t, reader); response.StatusCode != 100 {
		t.Fatalf("%d bytes that the node wants: got %v", size, response)
	}
	_, _ = io.WriteString(conn, body)
	if response, text := readResponse(t, reader); text != fmt.Sprint(size, nil) {
		t.Errorf("%d bytes that the node wants: got %v %q", size, response, text)
	}
}

// testDirectPage sends requests as a page's script does, in HTTP/2.
func testDirectPage(t *testing.T, client *http.Client, proxy *Proxy) {
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	f := func(path, wantStatus, wantBody, wantAllowed string, fields ...string) {
		t.Helper()
		r := request(t, proxy, "PUT", path, strings.NewReader(strings.Repeat("x", 4<<20)), fields...)
		r.Header.Set("User-Agent", "Mozilla/5.0")
		got, body := do(t, client, r)
		if allowed := got.Header.Get("X-Allowed"); !strings.HasPrefix(got.Status, wantStatus) || body != wantBody || allowed != wantAllowed {
			t.Errorf("%s with %q: got %s %q, allowed %q", path, fields, got.Status, body, allowed)
		}
	}
	f("/kv/away", "307", "elsewhere", "https://h", "Sec-Fetch-Mode: cors")
	f("/kv/a", "200", fmt.Sprint(4<<20, nil), "https://h", "Sec-Fetch-Mode: cors")
	f("/kv/a", "200", fmt.Sprint(4<<20, nil), "", "Sec-Fetch-Mode: navigate")
	f("/kv/a", "200", fmt.Sprint(4<<20, nil), "")
}

// TestDirectMisdirected: a client that waits with its body gets the redirect of the slot's new node.
func TestDirectMisdirected(t *testing.T) {
	t.Parallel()
	right := httptest.NewServer(http.HandlerFunc(serveDirect))
	t.Cleanup(right.Close)
	wrong := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.HeaderEpoch, "2")
		w.Header().Set(api.HeaderOwner, "n2")
		w.WriteHeader(http.StatusMisdirectedRequest)
	}))
	t.Cleanup(wrong.Close)
	view := directRing(t, wrong.Listener.Addr().String(), unchanged)
	view.Table.Nodes = append(view.Table.Nodes, up("n2", right.Listener.Addr().String()))
	proxy, _ := start(t, view, patient)
	testDirectUpload(t, proxy, directSize)
}
