package dataplane

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// notOwner is the response of a node that does not hold the slot.
func notOwner(epoch int, owner string) string {
	return fmt.Sprintf("HTTP/1.1 421 Misdirected Request\r\nStead-Epoch: %d\r\nStead-Owner: %s\r\nContent-Length: 2\r\n\r\nno", epoch, owner)
}

// namedResponse is a response whose body is a name.
func namedResponse(name string) string {
	return fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(name), name)
}

const getA = "GET /kv/a HTTP/1.1\r\nHost: h\r\n\r\n"

// refused checks that the response is a problem.
func refused(t *testing.T, proxy *Proxy, data string, status int, code string) {
	t.Helper()
	response, body := ask(t, proxy, data)
	isRefusal(t, response, body, status, code)
}

func isRefusal(t *testing.T, response *http.Response, body string, status int, code string) {
	t.Helper()
	if response.StatusCode != status || !strings.Contains(body, `"code":"`+code+`"`) || response.Header.Get("Content-Type") != api.ProblemType {
		t.Errorf("got %s %s, want %d %s", response.Status, body, status, code)
	}
	if retry := response.Header.Get("Retry-After") != ""; retry != (status >= 502) {
		t.Errorf("%s: Retry-After is %q", code, response.Header.Get("Retry-After"))
	}
}

// served checks that the response has status 200 and a body.
func served(t *testing.T, proxy *Proxy, data, want string) {
	t.Helper()
	if response, body := ask(t, proxy, data); response.StatusCode != 200 || body != want {
		t.Errorf("got %s %q, want %q", response.Status, body, want)
	}
}

// TestKeys checks that requests with an invalid or ambiguous key, or with none, are refused.
func TestKeys(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	get := func(target, headers string) string {
		return "GET " + target + " HTTP/1.1\r\nHost: h\r\n" + headers + "\r\n"
	}
	refused(t, proxy, get("/", ""), 400, "no_key")
	refused(t, proxy, get("/kv/", ""), 400, "no_key")
	refused(t, proxy, get("/", "X-Shard-Key: a\r\nX-Shard-Key: b\r\n"), 400, "bad_key")
	refused(t, proxy, get("/", "X-Shard-Key: a\r\nX_Shard_Key: a\r\n"), 400, "bad_key")
	refused(t, proxy, get("/", "X-Shard-Key: a\r\nConnection: X-Shard-Key\r\n"), 400, "bad_key")
	refused(t, proxy, get("/", "X-Shard-Key:\r\n"), 400, "bad_key")
	refused(t, proxy, get("/", "X-Shard-Key: a\tb\r\n"), 400, "bad_key")
	refused(t, proxy, get("/", "X-Shard-Key: "+strings.Repeat("k", 1025)+"\r\n"), 400, "bad_key")
	refused(t, proxy, get("/kv/%zz", ""), 400, "bad_key")
	refused(t, proxy, get("/?tenant=a&tenant=b", ""), 400, "bad_key")
	refused(t, proxy, "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n", 400, "no_key")
	node.none(t)
	served(t, proxy, get("/", "X-Shard-Key: "+strings.Repeat("k", 1024)+"\r\n"), "ok")
	served(t, proxy, get("/kv/"+strings.Repeat("%00", 1024), ""), "ok")
}

// TestUnforwarded checks that CONNECT, and upgrades with a body, are not supported.
func TestUnforwarded(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	f := func(data, code string) {
		t.Helper()
		response, body := ask(t, proxy, data)
		if response.StatusCode != 501 || !strings.Contains(body, `"code":"`+code+`"`) {
			t.Errorf("got %s %s", response.Status, body)
		}
	}
	f("POST /kv/a HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nContent-Length: 1\r\n\r\nx", "upgrade_unsupported")
	f("CONNECT internal:443 HTTP/1.1\r\nHost: internal:443\r\n\r\n", "connect_unsupported")
	hidden := "CONNECT h:80 HTTP/1.1\r\nHost: h:80\r\nContent-Length: 4\r\n\r\nbody" + getA
	if got, closed := talk(t, proxy, hidden); strings.Count(got, "HTTP/1.1 ") != 1 || !strings.HasPrefix(got, "HTTP/1.1 501 ") || !closed {
		t.Errorf("after CONNECT the client got %q, closed %v", got, closed)
	}
	node.none(t)
}

// TestOwners checks the responses for each status of the slot's node.
func TestOwners(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	f := func(name string, view *ring.View, status int, code string) {
		t.Run(name, func(t *testing.T) {
			proxy, _ := start(t, view, func(c *Config) { c.FirstWait = 10 * time.Millisecond })
			if code == "" {
				served(t, proxy, getA, "ok")
				node.next(t)
				return
			}
			refused(t, proxy, getA, status, code)
			refused(t, proxy, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n", status, code)
			if proxy.first.transports.H1.Stats.Connects.Load() != 0 {
				t.Error("the proxy connected to the node")
			}
			node.none(t)
		})
	}
	with := func(status ring.Status) *ring.View {
		return ringOf(t, 1, 1, ring.Node{ID: "n1", Address: node.address(), Status: status})
	}
	f("no ring", nil, 503, "no_ring")
	f("unassigned", ringOf(t, 1, 1), 503, "slot_unassigned")
	f("down", with(ring.StatusDown), 503, "owner_down")
	f("up", with(ring.StatusUp), 200, "")
	f("suspect", with(ring.StatusSuspect), 200, "")
	f("draining", with(ring.StatusDraining), 200, "")
}

// TestUnreachable checks that the proxy retries a node that refuses connections for a while, and uses a newer ring as
// soon as there is one.
func TestUnreachable(t *testing.T) {
	t.Parallel()
	dead, _ := closedPort(t)
	node := startNode(t, resp(okResponse))

	first, _ := start(t, ringOf(t, 1, 1, up("n1", dead)))
	began := time.Now()
	refused(t, first, "POST /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nhi", 503, "owner_down")
	if took := time.Since(began); took < forward.DialTimeout/2 {
		t.Errorf("refused after %v", took)
	}
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", dead)))
	time.AfterFunc(100*time.Millisecond, func() { fake.publish(ringOf(t, 2, 2, up("n1", node.address()))) })
	served(t, proxy, "POST /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nhi", "ok")
	if request := node.next(t); request.body != "hi" || !strings.Contains(request.raw, "Stead-Epoch: 2\r\n") {
		t.Errorf("the node received %q", request.raw)
	}
	fake.publish(ringOf(t, 3, 3, ring.Node{ID: "n1", Address: dead, Status: ring.StatusDown}))
	wait.For(t, "ring 3", func() bool { return proxy.first.routes.Ring().Version().Number == 3 })
	refused(t, proxy, getA, 503, "owner_down")
}

// TestMisdirected checks what the proxy does after a 421.
func TestMisdirected(t *testing.T) {
	t.Parallel()
	t.Run("followed", func(t *testing.T) {
		second := startNode(t, resp(namedResponse("second")))
		first := startNode(t, resp(notOwner(6, "n2")))
		view := ringOf(t, 1, 5, up("n1", first.address()))
		view = viewOf(t, 1, func(table *ring.Table) {
			*table = *view.Table.Clone()
			table.Nodes = append(table.Nodes, up("n2", second.address()))
		}, func(*api.Settings) {})
		proxy, _ := start(t, view)
		for _, request := range []string{getA,
			"POST /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello",
			"POST /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
			"POST /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 1000000\r\n\r\n" + strings.Repeat("x", 1000000)} {
			served(t, proxy, request, "second")
			sent, again := first.next(t), second.next(t)
			if sent.body != again.body || strings.NewReplacer("Stead-Node: n1", "Stead-Node: n2", "Stead-Epoch: 5", "Stead-Epoch: 6").Replace(sent.raw) != again.raw && len(sent.raw) < 1000 {
				t.Errorf("the second node received\n%q, the first\n%q", again.raw, sent.raw)
			}
		}
	})

	t.Run("only strictly newer, only known nodes, only so far", func(t *testing.T) {
		responses := make(chan string, 16)
		var nodes [2]*rawNode
		for i := range nodes {
			nodes[i] = startNode(t, func(conn net.Conn, _ int, _ received) bool {
				_, err := io.WriteString(conn, <-responses)
				return err == nil
			})
		}
		view := viewOf(t, 1, func(table *ring.Table) {
			table.Nodes = []ring.Node{up("n1", nodes[0].address()), up("n2", nodes[1].address())}
			for slot := range table.Epochs {
				table.Epochs[slot], table.Owners[slot] = 5, 0
			}
		}, func(*api.Settings) {})
		proxy, _ := start(t, view)
		took := func(scripted ...string) (requests [2]int) {
			t.Helper()
			for _, one := range scripted {
				responses <- one
			}
			served(t, proxy, getA, "ok")
			for i := range nodes {
				for len(nodes[i].requests) > 0 {
					<-nodes[i].requests
					requests[i]++
				}
			}
			return requests
		}
		f := func(want [2]int, scripted ...string) {
			t.Helper()
			if got := took(scripted...); got != want {
				t.Errorf("%q: requests %v, want %v", scripted, got, want)
			}
		}
		f([2]int{2, 0}, notOwner(5, "n2"), okResponse)           // the same epoch as in the request
		f([2]int{2, 0}, notOwner(4, "n2"), okResponse)           // older
		f([2]int{2, 0}, notOwner(6, "n9"), okResponse)           // unknown node
		f([2]int{2, 0}, notOwner(6, "127.0.0.1:80"), okResponse) // an address is not a name
		f([2]int{2, 0}, notOwner(6, ""), okResponse)             // no node
		f([2]int{1, 1}, notOwner(6, "n2"), okResponse)           // followed
		f([2]int{2, 1}, notOwner(6, "n2"), notOwner(7, "n1"), okResponse)
		f([2]int{2, 2}, notOwner(6, "n2"), notOwner(7, "n1"), notOwner(8, "n2"), okResponse)
		f([2]int{3, 2}, notOwner(6, "n2"), notOwner(7, "n1"), notOwner(8, "n2"), notOwner(9, "n1"), okResponse) // after the third, the proxy waits and tries the same node
	})

	t.Run("waits for a newer ring", func(t *testing.T) {
		first := startNode(t, resp(notOwner(6, "n2")))
		second := startNode(t, resp(namedResponse("second")))
		proxy, fake := start(t, ringOf(t, 1, 5, up("n1", first.address())))
		time.AfterFunc(50*time.Millisecond, func() { fake.publish(ringOf(t, 2, 6, up("n2", second.address()))) })
		served(t, proxy, getA, "second")
	})

	t.Run("fails at the deadline", func(t *testing.T) {
		node := startNode(t, resp(notOwner(6, "n2")))
		proxy, _ := start(t, ringOf(t, 1, 5, up("n1", node.address())), func(c *Config) { c.Deadline = time.Second })
		var response *http.Response
		var body string
		wait.For(t, "a request whose last attempt ends before the deadline", func() bool {
			response, body = ask(t, proxy, getA)
			return !strings.Contains(body, `"code":"owner_timeout"`)
		})
		isRefusal(t, response, body, 503, "slot_moving")
	})

	t.Run("not with a body that is no longer buffered", func(t *testing.T) {
		node := startNode(t, resp(notOwner(6, "n2")))
		proxy, _ := start(t, ringOf(t, 1, 5, up("n1", node.address())))
		size := 2 << 20
		refused(t, proxy, fmt.Sprintf("PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", size, strings.Repeat("x", size)), 503, "slot_moving")
	})

	t.Run("the service's own", func(t *testing.T) {
		node := startNode(t, resp("HTTP/1.1 421 Misdirected Request\r\nStead-Owner: n2\r\nContent-Length: 4\r\n\r\nmine"))
		proxy, _ := start(t, ringOf(t, 1, 5, up("n1", node.address())))
		response, body := ask(t, proxy, getA)
		if response.StatusCode != 421 || body != "mine" || response.Header.Get("Stead-Owner") != "" {
			t.Errorf("got %s %v %q", response.Status, response.Header, body)
		}
	})
}

// TestMisdirectedBeforeBody checks that a body that is too long to be buffered is sent only after 100 (Continue), so
// that the request can be sent again after a 421.
func TestMisdirectedBeforeBody(t *testing.T) {
	t.Parallel()
	first, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = first.Close() }()
	head := make(chan string, 1)
	go func() {
		conn, err := first.Accept()
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		reader, all := bufio.NewReader(conn), ""
		for !strings.HasSuffix(all, "\r\n\r\n") && err == nil {
			var line string
			line, err = reader.ReadString('\n')
			all += line
		}
		head <- all
		_, _ = io.WriteString(conn, notOwner(6, "n2"))
		_, _ = io.Copy(io.Discard, reader)
	}()
	second := startNode(t, resp(namedResponse("second")))
	view := viewOf(t, 1, func(table *ring.Table) {
		table.Nodes = []ring.Node{up("n1", first.Addr().String()), up("n2", second.address())}
		for slot := range table.Epochs {
			table.Epochs[slot], table.Owners[slot] = 5, 0
		}
	}, func(*api.Settings) {})
	proxy, _ := start(t, view)
	size := 3 << 20
	served(t, proxy, fmt.Sprintf("PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", size, strings.Repeat("x", size)), "second")
	if t.Failed() {
		return // the first node may have received nothing
	}
	if sent := <-head; !strings.Contains(sent, "\r\nExpect: 100-continue\r\n") {
		t.Errorf("the first node received %q", sent)
	}
	if request := second.next(t); len(request.body) != size {
		t.Errorf("the second node received %d bytes", len(request.body))
	}
}

// TestMisdirectedStream checks that a misdirected request fails soon if its client does not send the rest of the body before
// it has a response.
func TestMisdirectedStream(t *testing.T) {
	t.Parallel()
	mux := startMuxed(t, func(w http.ResponseWriter, _ *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex() // respond before the body has ended, as the guard does
		w.Header().Set("Stead-Epoch", "6")
		w.WriteHeader(http.StatusMisdirectedRequest)
	})
	for name, edit := range map[string]func(*Config){"HTTP/1.1": func(*Config) {}, "mux": auto} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy, _ := start(t, ringOf(t, 1, 5, up("n1", mux)), edit, func(c *Config) { c.Deadline = 2 * time.Second })
			if proxy.first.transports.Mux != nil {
				awaitMux(t, proxy)
			}
			refused(t, proxy, "POST /kv/a HTTP/1.1\r\nHost: h\r\nContent-Type: application/connect+proto\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n", 503, "slot_moving")
		})
	}
}

// TestAnyNode checks that requests without a key, if the cluster allows them, are distributed among the nodes that are
// up and can be reached, without Stead headers.
func TestAnyNode(t *testing.T) {
	t.Parallel()
	dead, _ := closedPort(t)
	nodes := []*rawNode{startNode(t, resp(namedResponse("n1"))), startNode(t, resp(namedResponse("n2")))}
	view := viewOf(t, 1, func(table *ring.Table) {
		table.Nodes = []ring.Node{
			up("n1", nodes[0].address()), up("n2", nodes[1].address()), up("gone", dead),
			{ID: "down", Address: dead, Status: ring.StatusDown},
		}
	}, func(settings *api.Settings) { settings.NoKey, settings.State = api.NoKeyAny, api.StateManaged })
	proxy, _ := start(t, view)
	for range 9 {
		response, _ := ask(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\nStead-Key: evil\r\nStead-Show: node\r\n\r\n")
		if node := response.Header.Get("Stead-Node"); response.StatusCode != 200 || node != "n1" && node != "n2" || response.Header.Get("Stead-Slot") != "" {
			t.Errorf("got %s %v", response.Status, response.Header)
		}
	}
	for i, node := range nodes {
		if len(node.requests) < 3 {
			t.Errorf("a node received %d of 9 requests", len(node.requests))
		}
		request, want := node.next(t), nodeHeaders(view, view.Table.Nodes[i].ID)
		if strings.Count(strings.ToLower(request.raw), "stead-") != 2 || !strings.Contains(request.raw, want) {
			t.Errorf("the node received %q", request.raw)
		}
	}
	refused(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\nX-Shard-Key:\r\n\r\n", 400, "bad_key")
	refused(t, proxy, "GET /.stead/alarms HTTP/1.1\r\nHost: h\r\n\r\n", 400, "no_key")
	refused(t, proxy, "GET /%2estead/slots HTTP/1.1\r\nHost: h\r\n\r\n", 403, "forbidden")
}

// TestShow checks that the response names node, slot and epoch if the request has Stead-Show.
func TestShow(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	view := ringOf(t, 1, 9, up("n1", node.address()))
	proxy, _ := start(t, view)
	response, _ := ask(t, proxy, "GET /kv/a HTTP/1.1\r\nHost: h\r\nstead-show: node\r\n\r\n")
	slot, _, _, _ := view.Locate([]byte("a"))
	if response.Header.Get("Stead-Node") != "n1" || response.Header.Get("Stead-Slot") != fmt.Sprint(slot) || response.Header.Get("Stead-Epoch") != "9" {
		t.Errorf("got %v", response.Header)
	}
	response, _ = ask(t, proxy, getA)
	for name := range response.Header {
		if strings.HasPrefix(name, "Stead-") {
			t.Errorf("the response has %s without Stead-Show", name)
		}
	}
}

// TestExpect checks that the proxy sends 100 (Continue) when it needs the body.
func TestExpect(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	for _, expectation := range []string{"100-continue", "100-Continue"} {
		conn := dial(t, proxy)
		_, _ = io.WriteString(conn, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\nExpect: "+expectation+"\r\n\r\n")
		const want = "HTTP/1.1 100 Continue\r\n\r\n"
		interim := make([]byte, len(want))
		if _, err := io.ReadFull(conn, interim); err != nil || string(interim) != want {
			t.Fatalf("got %q, %v", interim, err)
		}
		_, _ = io.WriteString(conn, "hello")
		if got, _ := listen(t, conn); got != okResponse {
			t.Errorf("got %q", got)
		}
		if request := node.next(t); request.body != "hello" || strings.Contains(request.raw, "Expect") {
			t.Errorf("the node received %q", request.raw)
		}
	}
	// A client that sends the body at once gets no 100 (Continue).
	if got, _ := talk(t, proxy, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\nhello"); got != okResponse {
		t.Errorf("got %q", got)
	}
	node.next(t)
}
