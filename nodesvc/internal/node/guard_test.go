package node

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/tests/wait"
)

// guarded opens a node and sends a request through its guard; header lists "Name: value" lines.
func guarded(t *testing.T, config Config, handler http.Handler, header ...string) *httptest.ResponseRecorder {
	t.Helper()
	node := openNode(t, config)
	defer closeNode(t, node)
	synctest.Wait()
	return ask(t.Context(), node.Guard(handler), header...)
}

func ask(ctx context.Context, handler http.Handler, header ...string) *httptest.ResponseRecorder {
	request := httptest.NewRequestWithContext(ctx, http.MethodPut, "/x", unread{})
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		request.Header.Add(name, value)
	}
	recorder := httptest.NewRecorder()
	handler.ServeHTTP(recorder, request)
	return recorder
}

// unread is a body that must not be read before the guard has admitted the request.
type unread struct{}

func (unread) Read([]byte) (int, error) { panic("the guard read the body") }

func echoRoute(w http.ResponseWriter, r *http.Request) {
	route, ok := guard.RouteOf(r.Context())
	slot, _ := guard.SlotOf(r.Context())
	_, _ = fmt.Fprintf(w, "%q %t %t", guard.KeyOf(r.Context()), ok, route.Slot == slot)
}

// TestGuard checks that only the primary serves a request, whatever its epoch, and that invalid headers are refused.
func TestGuard(t *testing.T) {
	slot := fmt.Sprint(testring.View(t, 1, 1, "n0").Slot([]byte("acme")))
	run := func(epoch api.Epoch, owner api.NodeID, header []string, status int, code api.Code, wantEpoch, wantOwner string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			got := guarded(t, testConfig(newFakeControl(testring.View(t, 7, epoch, owner))), http.HandlerFunc(echoRoute), header...)
			body := got.Body.String()
			if got.Code != status || code != "" && !strings.Contains(body, `"code":"`+string(code)+`"`) {
				t.Errorf("%v: %d %s, want %d %s", header, got.Code, body, status, code)
			}
			if status == 200 && body != `"acme" true true` {
				t.Errorf("%v: the handler saw %s", header, body)
			}
			if epoch, owner := got.Header().Get(api.HeaderEpoch), got.Header().Get(api.HeaderOwner); epoch != wantEpoch || owner != wantOwner {
				t.Errorf("%v: the response has epoch %q, owner %q, want %q and %q", header, epoch, owner, wantEpoch, wantOwner)
			}
			if code != "" && got.Header().Get("Content-Type") != api.ProblemType {
				t.Errorf("%v: content type %q", header, got.Header().Get("Content-Type"))
			}
		})
	}
	stamp := func(key, slot, epoch string) []string {
		return []string{"Stead-Key: " + key, "Stead-Slot: " + slot, "Stead-Epoch: " + epoch}
	}
	// Only the role of the node matters if the request's epoch is not newer.
	run(5, "n0", stamp("acme", slot, "5"), 200, "", "5", "")
	run(5, "n0", stamp("acme", slot, "3"), 200, "", "5", "")
	run(5, "n1", stamp("acme", slot, "5"), 421, api.CodeNotOwner, "5", "n1")
	run(5, "n1", stamp("acme", slot, "2"), 421, api.CodeNotOwner, "5", "n1")
	run(5, "", stamp("acme", slot, "5"), 421, api.CodeNotOwner, "5", "")
	// With a newer epoch the request waits for a newer ring. If none arrives, the current one decides.
	run(5, "n0", stamp("acme", slot, "6"), 200, "", "5", "")
	run(5, "n1", stamp("acme", slot, "6"), 421, api.CodeNotOwner, "5", "n1")
	// The key alone is enough, but the other headers must be correct if they are present.
	run(5, "n0", []string{"Stead-Key: acme"}, 200, "", "5", "")
	run(5, "n0", stamp("acme", "0", "5"), 400, api.CodeBadKey, "", "")
	run(5, "n0", stamp("acme", "256", "5"), 400, api.CodeBadKey, "", "")
	run(5, "n0", stamp("acme", "x", "5"), 400, api.CodeBadKey, "", "")
	run(5, "n0", stamp("acme", slot, "-1"), 400, api.CodeBadKey, "", "")
	run(5, "n0", stamp("acme", slot, "99999999999999999999"), 400, api.CodeBadKey, "", "")
	run(5, "n0", append(stamp("acme", slot, "5"), "Stead-Epoch: 5"), 400, api.CodeBadKey, "", "")
	run(5, "n0", append(stamp("acme", slot, "5"), "Stead-Key: acme"), 400, api.CodeBadKey, "", "")
	run(5, "n0", []string{"Stead-Key: "}, 400, api.CodeBadKey, "", "")
	run(5, "n0", []string{"Stead-Key: a%2"}, 400, api.CodeBadKey, "", "")
	run(5, "n0", []string{"Stead-Key: a b"}, 400, api.CodeBadKey, "", "")
	run(5, "n0", []string{"Stead-Key: " + strings.Repeat("k", api.KeyLengthMax+1)}, 400, api.CodeBadKey, "", "")
	run(5, "n0", nil, 400, api.CodeNoKey, "", "")
}

// TestGuardWithoutKey checks that the setting no_key decides about requests without a key.
func TestGuardWithoutKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := testring.Settings()
		settings.NoKey = api.NoKeyAny
		control := newFakeControl(testring.ViewOf(t, settings, testring.Cluster, 1, 1, "n1"))
		got := guarded(t, testConfig(control), http.HandlerFunc(echoRoute))
		if got.Code != 200 || got.Body.String() != `"" false true` {
			t.Errorf("with no_key=any: %d %s", got.Code, got.Body)
		}
	})
	// With no_key=sticky, proxies add a key to every request.
	synctest.Test(t, func(t *testing.T) {
		settings := testring.Settings()
		settings.NoKey = api.NoKeySticky
		config := testConfig(newFakeControl(testring.ViewOf(t, settings, testring.Cluster, 1, 1, "n0")))
		if got := guarded(t, config, http.HandlerFunc(echoRoute)); got.Code != 400 || !strings.Contains(got.Body.String(), `"code":"no_key"`) {
			t.Errorf("with no_key=sticky, a request without a key: %d %s", got.Code, got.Body)
		}
		if got := guarded(t, config, http.HandlerFunc(echoRoute), "Stead-Key: acme"); got.Code != 200 || got.Body.String() != `"acme" true true` {
			t.Errorf("with no_key=sticky, a request with a key: %d %s", got.Code, got.Body)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		got := guarded(t, testConfig(newFakeControl(testring.View(t, 1, 1, "n0"))), http.HandlerFunc(echoRoute))
		if !strings.Contains(got.Body.String(), "proxy") {
			t.Errorf("the response does not mention the proxy: %s", got.Body)
		}
	})
}

// TestGuardWithoutRing checks that requests can be repeated if they arrive before the first ring.
func TestGuardWithoutRing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := guarded(t, testConfig(newFakeControl(nil)), http.HandlerFunc(echoRoute), "Stead-Key: acme")
		if got.Code != 503 || got.Header().Get("Retry-After") == "" || !strings.Contains(got.Body.String(), "no_ring") {
			t.Errorf("without a ring: %d %s", got.Code, got.Body)
		}
	})
}

// TestGuardRespondsBeforeTheBody checks that the guard's own responses do not wait for the rest of the request.
func TestGuardRespondsBeforeTheBody(t *testing.T) {
	config := testConfig(newFakeControl(nil))
	config.ParkWait = time.Millisecond // for a ring, which never arrives
	node := openNode(t, config)
	defer closeNode(t, node)
	server := httptest.NewServer(node.Guard(http.HandlerFunc(echoRoute)))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	_, _ = io.WriteString(conn, "POST /x HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n")
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	if response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("got %s", response.Status)
	}
}

// TestGuardWaitsForTheRing checks that a request from a newer epoch waits until the node has the ring of that epoch.
func TestGuardWaitsForTheRing(t *testing.T) {
	run := func(next api.NodeID, after time.Duration, status int) {
		synctest.Test(t, func(t *testing.T) {
			control := newFakeControl(testring.View(t, 7, 5, "n1"))
			node := openNode(t, testConfig(control))
			defer closeNode(t, node)
			synctest.Wait()
			time.AfterFunc(after, func() { control.publish(testring.View(t, 8, 6, next)) })
			began := time.Now()
			got := ask(t.Context(), node.Guard(http.HandlerFunc(echoRoute)), "Stead-Key: acme", "Stead-Epoch: 6")
			if got.Code != status || got.Header().Get(api.HeaderEpoch) != "6" {
				t.Errorf("next owner %s: %d with epoch %s, want %d with 6", next, got.Code, got.Header().Get(api.HeaderEpoch), status)
			}
			if waited := time.Since(began); waited != after {
				t.Errorf("waited %v, the ring came after %v", waited, after)
			}
		})
	}
	run("n0", 300*time.Millisecond, 200)
	run("n1", 300*time.Millisecond, 421)
	run("n0", 4*time.Second, 200)
}

// TestGuardLimitsWaitingRequests checks the limits on how long and how many requests wait, and that a request ends with its client.
func TestGuardLimitsWaitingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := testConfig(newFakeControl(testring.View(t, 7, 5, "n1")))
		config.ParkedMax = 2
		node := openNode(t, config)
		defer closeNode(t, node)
		synctest.Wait()
		began := time.Now()
		waited := make(chan time.Duration, 3)
		for range 3 {
			go func() {
				ask(t.Context(), node.Guard(http.HandlerFunc(echoRoute)), "Stead-Key: acme", "Stead-Epoch: 6")
				waited <- time.Since(began)
			}()
		}
		if first, second, third := <-waited, <-waited, <-waited; first != 0 || second != ParkWaitDefault || third != ParkWaitDefault {
			t.Errorf("with room for two, three requests waited %v, %v, %v", first, second, third)
		}
		disconnected, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		began = time.Now()
		ask(disconnected, node.Guard(http.HandlerFunc(echoRoute)), "Stead-Key: acme", "Stead-Epoch: 6")
		if took := time.Since(began); took != 10*time.Millisecond {
			t.Errorf("a request whose client had disconnected waited %v", took)
		}
		if stats := node.Stats(); stats.Parked != 0 || stats.Unparked != 1 || stats.Redirected != 4 {
			t.Errorf("stats: %+v", stats)
		}
	})
}

// TestGuardSetsTheEpoch checks that the epoch in the response is the guard's, whatever the handler does to the
// headers.
func TestGuardSetsTheEpoch(t *testing.T) {
	run := func(name string, handler http.HandlerFunc, status int, want string) {
		synctest.Test(t, func(t *testing.T) {
			got := guarded(t, testConfig(newFakeControl(testring.View(t, 7, 5, "n0"))), handler, "Stead-Key: acme")
			if epoch := strings.Join(got.Header().Values(api.HeaderEpoch), ","); got.Code != status || epoch != want {
				t.Errorf("%s: %d with epoch %q, want %d with %q", name, got.Code, epoch, status, want)
			}
		})
	}
	run("silent", func(http.ResponseWriter, *http.Request) {}, 200, "5")
	run("writes", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "x") }, 200, "5")
	run("flushes", func(w http.ResponseWriter, _ *http.Request) { _ = http.NewResponseController(w).Flush() }, 200, "5")
	run("status", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(404) }, 404, "5")
	run("clears", func(w http.ResponseWriter, _ *http.Request) { clear(w.Header()); w.WriteHeader(200) }, 200, "5")
	run("forges", func(w http.ResponseWriter, _ *http.Request) { w.Header().Add(api.HeaderEpoch, "9"); w.WriteHeader(200) }, 200, "5")
	run("its own 421", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(421) }, 421, "")
	run("forged 421", func(w http.ResponseWriter, _ *http.Request) { w.Header().Add(api.HeaderEpoch, "9"); w.WriteHeader(421) }, 421, "")
}

// TestGuardSetsTheEpochAfterInformationalResponses checks that the epoch is set although a reverse proxy clears the
// headers after it has forwarded a 103 response.
func TestGuardSetsTheEpochAfterInformationalResponses(t *testing.T) {
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Link", "</a>")
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusOK)
	}))
	defer upstream.Close()
	target, err := url.Parse(upstream.URL)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }, Transport: transport}

	control := newFakeControl(testring.View(t, 7, 5, "n0"))
	node := openNode(t, testConfig(control))
	defer closeNode(t, node)
	<-node.rings.Arrived
	front := httptest.NewServer(node.Guard(proxy))
	defer front.Close()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, front.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set(api.HeaderKey, "acme")
	client := &http.Client{Transport: transport}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != 200 || response.Header.Get(api.HeaderEpoch) != "5" {
		t.Errorf("%d with epoch %q", response.StatusCode, response.Header.Get(api.HeaderEpoch))
	}
}

// TestRefusedBodies checks that a connection is usable after a short body was refused, and closed after a long one.
func TestRefusedBodies(t *testing.T) {
	node := openNode(t, testConfig(newFakeControl(testring.View(t, 1, 1, "n0"))))
	defer closeNode(t, node)
	server := httptest.NewServer(node.Guard(http.HandlerFunc(echoRoute)))
	defer server.Close()
	send := func(conn net.Conn, reader *bufio.Reader, length int) *http.Response {
		t.Helper()
		_, _ = fmt.Fprintf(conn, "PUT /x HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", length, strings.Repeat("x", min(length, endpoint.ShortBodyMax)))
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, response.Body)
		return response
	}
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	reader := bufio.NewReader(conn)
	for range 300 {
		if got := send(conn, reader, 5); got.StatusCode != 400 || got.Close {
			t.Fatalf("got %s, connection closed: %v", got.Status, got.Close)
		}
	}
	if got := send(conn, reader, 10*endpoint.ShortBodyMax); got.StatusCode != 400 || !got.Close {
		t.Errorf("a long body got %s, connection closed: %v", got.Status, got.Close)
	}
}
