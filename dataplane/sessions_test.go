package dataplane

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/sessions"
	"github.com/stead-io/stead/tests/wait"
)

// sessionServer starts a node that issues the id "id", and says what it has got. It speaks HTTP/1.1, and HTTP/2 without TLS.
func sessionServer(t *testing.T, name string) ring.Node {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Id", "id")
		w.Header().Set("Location", "http://"+r.Host+"/files/id")
		switch r.URL.RawQuery {
		case "interim":
			w.WriteHeader(104)
		case "cookie":
			w.Header().Set("Set-Cookie", "stead-session=own")
		}
		_, _ = fmt.Fprint(w, name, " ", r.URL.Path, " ", r.Header.Get("X-Id"))
	}))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return up(name, server.Listener.Addr().String())
}

// sessionRing returns a ring whose first node has all slots, and whose former rules are those of the other tests.
func sessionRing(t testing.TB, number uint64, setting api.Sessions, nodes ...ring.Node) *ring.View {
	view := ringWithOwner(t, number, 1, 0, nodes...)
	view.Settings.Sessions = setting
	return view
}

func tagOf(node api.NodeID) string { return sessions.TagOf(strings.Repeat("0f", 16), node).String() }

func withStatus(node ring.Node, status ring.Status) ring.Node {
	node.Status = status
	return node
}

// visitSession returns the body of a response, or its status and code. The tag of a new cookie follows.
func visitSession(t *testing.T, proxy *Proxy, target, lines string) string {
	t.Helper()
	response, body := ask(t, proxy, "GET "+target+" HTTP/1.1\r\nHost: h\r\nConnection: close\r\n"+lines+"\r\n")
	if _, after, isProblem := strings.Cut(body, `"code":"`); isProblem {
		body = fmt.Sprint(response.StatusCode, " ", after[:strings.Index(after, `"`)])
	}
	for _, cookie := range response.Cookies() {
		body += " " + cookie.Name + "=" + cookie.Value
	}
	return strings.Join(strings.Fields(body), " ")
}

func expectSession(t *testing.T, proxy *Proxy, target, lines, want string) {
	t.Helper()
	if got := visitSession(t, proxy, target, lines); got != want {
		t.Errorf("%s %q: got %q, want %q", target, lines, got, want)
	}
}

func cookieOf(node api.NodeID) string { return "Cookie: a=1; stead-session=" + tagOf(node) + "\r\n" }

func TestSessionsInAllProtocols(t *testing.T) {
	t.Parallel()
	n1, n2 := withStatus(sessionServer(t, "n1"), ring.StatusDraining), sessionServer(t, "n2")
	f := func(client *http.Client, node ring.Node) {
		t.Helper()
		get := func(setting api.Sessions, target, id string) (interim string, _ http.Header, _ string) {
			proxy, _ := start(t, sessionRing(t, 1, setting, n1, node), patient)
			trace := &httptrace.ClientTrace{Got1xxResponse: func(_ int, header textproto.MIMEHeader) error {
				interim = header.Get("Location")
				return nil
			}}
			r, _ := http.NewRequestWithContext(httptrace.WithClientTrace(t.Context(), trace), "GET", "http://"+proxy.Addr()+target, nil)
			r.Host, r.Header["X-Id"] = "h", strings.Fields(id)
			response, err := client.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			defer client.CloseIdleConnections()
			body, _ := io.ReadAll(response.Body) // the caller compares it
			_ = response.Body.Close()
			return interim, response.Header, string(body)
		}
		tagged := tagOf("n2") + "~id"
		if _, header, body := get("header:x-id", "/", tagOf("n1")+"~a"); body != "n1 / a" {
			t.Errorf("got %q, with %v", body, header)
		}
		if _, header, body := get("header:x-id", "/", tagged); body != "n2 / id" || header.Get("X-Id") != tagged {
			t.Errorf("got %q, with %v", body, header)
		}
		interim, header, body := get("location:/files/", "/files/"+tagged+"/a?interim", "")
		if want := "http://h/files/" + tagged; body != "n2 /files/id/a " || header.Get("Location") != want || interim != want && node == n2 {
			t.Errorf("got %q, with %v after %q", body, header, interim)
		}
	}
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	for _, client := range []*http.Client{{Transport: &http.Transport{}}, {Transport: h2}} {
		f(client, n2)
		f(client, up("n2", "h2c://"+n2.Address))
	}
}

func TestNewSessionsGoByWeight(t *testing.T) {
	t.Parallel()
	heavy, light, dead := sessionServer(t, "heavy"), sessionServer(t, "light"), startNode(t, resp(""))
	dead.stop()
	refusing := up("refusing", dead.address())
	heavy.Weight, light.Weight, refusing.Weight = 3, 1, 1000
	f := func(nodes ...ring.Node) map[string]int {
		proxy, _ := start(t, sessionRing(t, 1, "cookie", nodes...), patient)
		counts := make(map[string]int)
		for range 40 {
			counts[visitSession(t, proxy, "/?cookie", "")]++
		}
		return counts
	}
	toHeavy, toLight := "heavy / stead-session="+tagOf("heavy"), "light / stead-session="+tagOf("light")
	if counts := f(withStatus(sessionServer(t, "n1"), ring.StatusDraining), heavy, light); counts[toHeavy] != 31 || counts[toLight] != 9 {
		t.Errorf("got %v", counts)
	}
	if counts := f(refusing, light); counts[toLight] != 40 {
		t.Errorf("got %v", counts)
	}
}

func TestSessionsOfNodesThatAreDownOrGone(t *testing.T) {
	t.Parallel()
	resets := withStatus(sessionServer(t, "resets"), ring.StatusDown)
	resets.Resets = true
	nodes := []ring.Node{sessionServer(t, "n1"), withStatus(sessionServer(t, "waits"), ring.StatusDown), resets}
	newCookie := "n1 / stead-session=" + tagOf("n1")
	f := func(beatError error, node api.NodeID, wantByCookie, wantByID string) {
		t.Run(fmt.Sprint(node, " ", beatError), func(t *testing.T) {
			t.Parallel()
			open := func(setting api.Sessions) *Proxy {
				fake := newFakeControl(sessionRing(t, 1, setting, nodes...))
				fake.beatError = beatError
				return startWith(t, fake, patient)
			}
			byCookie, byID := open("cookie"), open("header:X-Id")
			wait.For(t, wantByCookie, func() bool { return visitSession(t, byCookie, "/", cookieOf(node)) == wantByCookie }) // a beat may be late
			wait.For(t, wantByID, func() bool { return visitSession(t, byID, "/", "X-Id: "+tagOf(node)+"~a\r\n") == wantByID })
		})
	}
	for _, beatError := range []error{nil, errNoMember} {
		f(beatError, "n1", "n1 /", "n1 / a")
		f(beatError, "waits", "503 owner_down", "503 owner_down")
		f(beatError, "resets", newCookie, "404 session_gone")
	}
	f(nil, "gone", newCookie, "404 session_gone")
	f(errNoMember, "gone", "503 session_unknown", "503 session_unknown")
}

func TestSessionStaysWithNodeThatRefusesConnections(t *testing.T) {
	t.Parallel()
	dead := startNode(t, resp(""))
	dead.stop()
	view := sessionRing(t, 1, "cookie", sessionServer(t, "n1"), sessionServer(t, "n2"), up("dead", dead.address()))
	proxy, _ := start(t, view, func(c *Config) { c.Deadline = 100 * time.Millisecond })
	expectSession(t, proxy, "/", cookieOf("dead"), "503 owner_down")
}

func TestFormerRulesFindEarlierSessions(t *testing.T) {
	t.Parallel()
	n1, n2 := withStatus(sessionServer(t, "n1"), ring.StatusSuspect), sessionServer(t, "n2")
	open := func(setting api.Sessions, rule string) *Proxy {
		view := sessionRing(t, 1, setting, n1, n2)
		view.Settings.Keys, view.Settings.NoKey = []string{rule}, api.NoKeySticky
		proxy, _ := start(t, view, patient)
		return proxy
	}
	proxy := open("cookie", "header:X-Id")
	expectSession(t, proxy, "/", "Cookie: stead-key=old\r\n", "n1 / stead-session="+tagOf("n1"))
	expectSession(t, proxy, "/", "Cookie: stead-key=old\r\n"+cookieOf("n2"), "n2 /")
	expectSession(t, proxy, "/", "", "n2 / stead-session="+tagOf("n2"))
	proxy = open("header:X-Id", "header:X-Id")
	expectSession(t, proxy, "/", "X-Id: old~id\r\n", "n1 / old~id")
	expectSession(t, proxy, "/", "", "n2 /")
	expectSession(t, proxy, "/", "X-Id: a\r\nX-Id: b\r\n", "400 bad_key")
	proxy = open("location:/files/", "path:/files/{key}")
	expectSession(t, proxy, "/files/old", "", "n1 /files/old")
	expectSession(t, proxy, "/files/", "", "n2 /files/")
}

func TestDrainKeepsTheStreamsOfSessions(t *testing.T) {
	t.Parallel()
	next := make(chan struct{})
	events := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		_ = http.NewResponseController(w).Flush()
		<-next
		_, _ = io.WriteString(w, "data: 1\n\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(events.Close)
	echo, other := up("echo", startEcho(t).address()), up("events", events.Listener.Addr().String())
	proxy, fake := start(t, sessionRing(t, 1, "cookie", echo, withStatus(other, ring.StatusSuspect)), patient)
	tunnel, stream := dial(t, proxy), dial(t, proxy)
	send(t, tunnel, "GET / HTTP/1.1\r\n"+upgradeFields+"\r\n")
	tunnel, head := readHead(tunnel)
	if !strings.Contains(head, "Set-Cookie: stead-session="+tagOf("echo")) {
		t.Fatalf("got %q", head)
	}
	send(t, stream, "GET / HTTP/1.1\r\nHost: h\r\n"+cookieOf("events")+"\r\n")
	response, err := http.ReadResponse(bufio.NewReader(stream), nil)
	if err != nil {
		t.Fatal(err)
	}

	fake.publish(sessionRing(t, 2, "cookie", withStatus(echo, ring.StatusDraining), withStatus(other, ring.StatusDraining)))
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool {
		return beat.InFlight["echo"] == 1 && beat.InFlight["events"] == 1 && len(beat.Quiet) == 2 && beat.Quiet["echo"] == 0
	})
	close(next)
	send(t, tunnel, hello)
	expect(t, tunnel, hello)
	if line, err := bufio.NewReader(response.Body).ReadString('\n'); line != "data: 1\n" {
		t.Errorf("got %q, %v", line, err)
	}

	fake.publish(sessionRing(t, 3, "cookie", withStatus(echo, ring.StatusDraining)))
	if _, err := io.ReadAll(response.Body); err != nil {
		t.Errorf("the stream of a removed node has not ended: %v", err)
	}
	_ = tunnel.Close()
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.InFlight["echo"] == 0 && beat.Quiet["echo"] > 0 })
}

func TestProxyReportsStraySessions(t *testing.T) {
	t.Parallel()
	issuing := func(name string) ring.Node {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if id := r.Header.Get("X-Id"); id == "" {
				w.Header().Set("X-Id", name+r.URL.Path)
			} else if !strings.HasPrefix(id, name) {
				w.WriteHeader(404)
			}
		}))
		t.Cleanup(server.Close)
		return up(name, server.Listener.Addr().String())
	}
	view := ringOf(t, 1, 1, issuing("n1"), issuing("n2"))
	view.Settings.Keys, view.Settings.NoKey = []string{"header:X-Id"}, api.NoKeyAny
	proxy, fake := start(t, view, patient)
	refused := 0
	for i := range 20 {
		response, _ := ask(t, proxy, fmt.Sprintf("GET /%d HTTP/1.1\r\nHost: h\r\n\r\n", i))
		if response, _ = ask(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\nX-Id: "+response.Header.Get("X-Id")+"\r\n\r\n"); response.StatusCode == 404 {
			refused++
		}
	}
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool {
		return beat.Strays != nil && *beat.Strays == api.StraySessions{Header: "X-Id", Requests: refused, Refused: refused}
	})
}
