package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/linktoken"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/direct/public"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
	"github.com/stead-io/stead/tests/wait"
)

const (
	directFrom = 64 << 10
	directBase = "http://shop.example"
)

// directNode is a node whose service has files of any size, at /SIZE, and whose clients may transfer them directly.
type directNode struct {
	*testing.T
	*Node
	control *fakeControl
	guarded http.Handler
	client  *http.Client

	seen   chan *http.Request // by the service
	unread chan error         // of responses that clients do not read
}

func startDirectNode(t *testing.T) *directNode { return startDirectNodeWith(t, nodeapi.StallTimeout) }

func startDirectNodeWith(t *testing.T, stallTimeout time.Duration) *directNode {
	settings := testring.Settings()
	settings.Direct = directFrom
	control := newFakeControl(testring.ViewOf(t, settings, testring.Cluster, 1, 1, "n0"))
	config := testConfig(control)
	config.PublicListen = "127.0.0.1:0"
	n := &directNode{T: t, Node: openNode(t, config), control: control, seen: make(chan *http.Request, 10), unread: make(chan error, 1)}
	n.client = &http.Client{
		Transport:     &http.Transport{}, // after "Connection: close", a server that refuses a request would not read its body
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	t.Cleanup(n.client.CloseIdleConnections)
	n.public.StallTimeout = stallTimeout
	n.guarded = n.Guard(http.HandlerFunc(n.serve))
	n.ServePublic(n.guarded)
	select {
	case <-n.rings.Arrived:
	case <-time.After(wait.Limit):
		t.Fatal("no ring arrived")
	}
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return n
}

func (n *directNode) serve(w http.ResponseWriter, r *http.Request) {
	n.seen <- r
	header := w.Header()
	header.Set("Set-Cookie", "a=b")
	for _, name := range []string{"Content-Type", api.HeaderDirect} {
		if value := r.URL.Query().Get(name); value != "" {
			header.Set(name, value)
		}
	}
	if r.Method != http.MethodGet {
		length, err := io.Copy(io.Discard, r.Body)
		fmt.Fprintf(w, "%d %v", length, err)
		return
	}
	var size int
	_, _ = fmt.Sscanf(r.URL.Path, "/%d", &size)
	header.Set("Content-Length", fmt.Sprint(size))
	switch _, err := io.WriteString(w, strings.Repeat("x", size)); {
	case err == nil || errors.Is(err, public.ErrDirectTransfer):
	case r.URL.Query().Has("unread"):
		n.unread <- err
	default:
		n.Errorf("write: %v", err)
	}
}

// through sends a request as a proxy does.
func (n *directNode) through(method, target string, length int, header ...string) *http.Response {
	n.Helper()
	request := httptest.NewRequest(method, target, strings.NewReader(strings.Repeat("x", length)))
	request.Header.Set(api.HeaderKey, "acme")
	request.Header.Set(api.HeaderDirect, directBase)
	request.Host = "shop.internal"
	setHeader(request, header)
	recorder := httptest.NewRecorder()
	n.guarded.ServeHTTP(recorder, request)
	return recorder.Result()
}

func setHeader(r *http.Request, header []string) {
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
	}
}

// directly sends a request to a URL as a client does.
func (n *directNode) directly(method, url string, length int, header ...string) (response *http.Response, body string) {
	n.Helper()
	request, err := http.NewRequestWithContext(n.Context(), method, url, strings.NewReader(strings.Repeat("x", length)))
	if err != nil {
		n.Fatal(err)
	}
	setHeader(request, header)
	if response, err = n.client.Do(request); err != nil {
		n.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		n.Fatal(err)
	}
	return response, string(content)
}

func TestDirectDownload(t *testing.T) {
	n := startDirectNode(t)
	f := func(target string, want int, header ...string) *http.Response {
		t.Helper()
		got := n.through("GET", target, 0, header...)
		if got.StatusCode != want {
			t.Errorf("GET %s: %d, want %d", target, got.StatusCode, want)
		}
		<-n.seen
		if got.Header.Get(api.HeaderDirect) != "" {
			t.Errorf("GET %s: the response has %s", target, api.HeaderDirect)
		}
		return got
	}
	f("/65535", 200)
	f("/65536?Content-Type=text/html", 200)
	f("/65536?Stead-Direct=no", 200)
	f("/1?Stead-Direct=yes", 307)
	f("/65536", 200, "Cookie: "+strings.Repeat("c", 8<<10)) // the URL would be too long
	f("/65536", 200, api.HeaderDirect+": https://shop.example")
	redirect := f("/65536?x=1", 307, "Authorization: Bearer secret", "X-Forwarded-For: 192.0.2.1", "X-Own: 1")
	if cookie := redirect.Header.Get("Set-Cookie"); cookie != "a=b" {
		t.Errorf("the redirect has the cookie %q", cookie)
	}

	url := redirect.Header.Get("Location")
	got, body := n.directly("GET", url, 0, "Origin: "+directBase, "X-Forwarded-For: 192.0.2.66", "X-Own: 1")
	if got.StatusCode != 200 || len(body) != directFrom {
		t.Fatalf("GET %s: %d with %d bytes", url, got.StatusCode, len(body))
	}
	for name, want := range map[string]string{
		"Access-Control-Allow-Origin": directBase, "Access-Control-Allow-Credentials": "true", "Set-Cookie": "", api.HeaderEpoch: "", "Referrer-Policy": "no-referrer",
	} {
		if value := got.Header.Get(name); value != want {
			t.Errorf("the response has %s: %q, want %q", name, value, want)
		}
	}
	seen := <-n.seen
	if seen.RequestURI != "/65536?x=1" || seen.Host != "shop.internal" || seen.Header.Get("Authorization") != "Bearer secret" ||
		seen.Header.Get("X-Forwarded-For") != "192.0.2.1" || seen.Header.Get("X-Own") != "1" {
		t.Errorf("the service got %s for %s with %v", seen.RequestURI, seen.Host, seen.Header)
	}
	if got, _ := n.directly("GET", url, 0, "Origin: http://other.example"); got.Header.Get("Access-Control-Allow-Origin") != "" {
		t.Error("a page of another origin may read the response")
	}
	<-n.seen

	refused := func(method, url string) {
		t.Helper()
		if got, body := n.directly(method, url, 0); got.StatusCode != 403 || !strings.Contains(body, "forbidden") {
			t.Errorf("%s %s: %d %s", method, url, got.StatusCode, body)
		}
	}
	refused("DELETE", url)
	refused("GET", strings.Replace(url, "/65536", "/65537", 1))
	refused("GET", strings.Replace(url, "x=1", "x=2", 1))
	base, _, _ := strings.Cut(url, "/65536")
	refused("GET", base+"/65536")
	refused("GET", base+"/.stead/slots")
	if stats := n.Stats(); stats.Direct != 2 {
		t.Errorf("%d direct transfers are counted, want 2", stats.Direct)
	}
}

// TestDirectVideo: a browser that opens a video plays it, and needs its address for longer than a link is valid.
func TestDirectVideo(t *testing.T) {
	n := startDirectNode(t)
	f := func(want int, header ...string) {
		t.Helper()
		if got := n.through("GET", "/65536?Content-Type=video/mp4", 0, header...); got.StatusCode != want {
			t.Errorf("with %q: %d, want %d", header, got.StatusCode, want)
		}
		<-n.seen
	}
	f(307)
	f(200, "Sec-Fetch-Mode: navigate")
	f(200, "User-Agent: Mozilla/5.0")
	f(307, "User-Agent: Mozilla/5.0", "Sec-Fetch-Mode: cors")
}

func TestDirectUpload(t *testing.T) {
	n := startDirectNode(t)
	if got := n.through("PUT", "/a", directFrom-1); got.StatusCode != 200 {
		t.Errorf("a short upload: %d", got.StatusCode)
	}
	<-n.seen
	url := n.through("PUT", "/a", directFrom).Header.Get("Location")
	if len(n.seen) != 0 {
		t.Error("the service got the upload before the client was redirected")
	}
	preflight, _ := n.directly("OPTIONS", url, 0, "Origin: "+directBase, "Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: x-own")
	if got := preflight.Header; preflight.StatusCode != 204 || got.Get("Access-Control-Allow-Origin") != directBase ||
		got.Get("Access-Control-Allow-Methods") != "PUT" || got.Get("Access-Control-Allow-Headers") != "x-own" {
		t.Errorf("preflight: %d %v", preflight.StatusCode, got)
	}
	if got, body := n.directly("PUT", url, directFrom); got.StatusCode != 200 || body != "65536 <nil>" {
		t.Errorf("upload: %d %s", got.StatusCode, body)
	}
}

// TestDirectTransferAfterMove: a client whose slot has moved since the proxy redirected it returns to the proxy.
func TestDirectTransferAfterMove(t *testing.T) {
	n := startDirectNode(t)
	url := n.through("GET", "/65536?x=1", 0).Header.Get("Location")
	withLogin := n.through("GET", "/65536?x=1", 0, "Authorization: Bearer secret").Header.Get("Location")
	settings := testring.Settings()
	settings.Direct = directFrom
	n.control.publish(testring.ViewOf(t, settings, testring.Cluster, 2, 2, "n1"))
	wait.For(t, "the new ring", func() bool { return n.View().Table.Version.Number >= 2 })
	got, _ := n.directly("GET", url, 0)
	if location := got.Header.Get("Location"); got.StatusCode != 307 || location != directBase+"/65536?x=1" {
		t.Errorf("%d to %s", got.StatusCode, location)
	}
	// Programs would return without their credentials, and the service would refuse them.
	if got, body := n.directly("GET", withLogin, 0); got.StatusCode != 503 || !strings.Contains(body, "slot_moving") {
		t.Errorf("a program with credentials: %d %s", got.StatusCode, body)
	}
	if got, _ := n.directly("GET", withLogin, 0, "Sec-Fetch-Mode: no-cors"); got.StatusCode != 307 {
		t.Errorf("a browser with credentials: %d", got.StatusCode)
	}
	if got, _ := n.directly("GET", withLogin, 0, "Sec-Fetch-Mode: cors"); got.StatusCode != 503 {
		t.Errorf("fetch in Node.js with credentials: %d", got.StatusCode)
	}
	// A page's script loses them too, and the proxy restores them.
	got, _ = n.directly("GET", withLogin, 0, "Origin: "+directBase)
	token, target, _ := linktoken.CutReturn(settings.HashKey, got.Header.Get("Location"))
	if got.StatusCode != 307 || target != directBase+"/65536?x=1" || token.Header.Get("Authorization") != "Bearer secret" {
		t.Errorf("a page with credentials: %d to %s with %+v", got.StatusCode, target, token)
	}
}

// TestStalledDirectTransfer: a client that hangs does not keep the service's request without an end.
func TestStalledDirectTransfer(t *testing.T) {
	t.Parallel()
	n := startDirectNodeWith(t, 500*time.Millisecond)
	begin := func(method, path string, length int) net.Conn {
		host, target, _ := strings.Cut(strings.TrimPrefix(n.through(method, path, length).Header.Get("Location"), "http://"), "/")
		conn, err := net.Dial("tcp", host)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_, _ = fmt.Fprintf(conn, "%s /%s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n", method, target, length)
		return conn
	}
	upload := begin("PUT", "/a", directFrom)
	_, _ = io.WriteString(upload, "xxx")
	_ = upload.SetReadDeadline(time.Now().Add(wait.Limit))
	response, err := io.ReadAll(upload)
	if err != nil || !strings.Contains(string(response), "3 ") || !strings.Contains(string(response), "timeout") {
		t.Errorf("the service got the body: %s, %v", response, err)
	}
	if runtime.GOOS != "linux" {
		return // no other kernel ends the connection
	}
	begin("GET", "/67108864?unread", 0)
	select {
	case <-n.unread:
	case <-time.After(wait.Limit):
		t.Error("the service still waits for a client that reads nothing")
	}
}

func TestPublicAddress(t *testing.T) {
	f := func(listen, public, want string) {
		t.Helper()
		config := testConfig(newFakeControl(testring.View(t, 1, 1, "n0")))
		config.PublicListen, config.PublicAddress = listen, public
		got := ""
		if err := config.Validate(); err != nil {
			got = "refused"
		} else {
			node := openNode(t, config)
			defer closeNode(t, node)
			got = node.registration.PublicAddress
		}
		if got != want {
			t.Errorf("listening at %s, with the address %q: %s, want %s", listen, public, got, want)
		}
	}
	f("", "a.example:80", "a.example:80")
	f("127.0.0.1:0", "a.example:80", "a.example:80")
	f("0.0.0.0:8443", "", "refused")
	f("127.0.0.1", "", "refused")
}
