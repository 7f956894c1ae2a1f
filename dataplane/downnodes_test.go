package dataplane

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/tests/wait"
)

// startPausable starts a node in front of a server. While it is paused, it accepts connections and data, but forwards
// nothing, like a process after SIGSTOP.
func startPausable(t *testing.T, server string) (address string, pause, resume func()) {
	var running sync.RWMutex // locked while paused
	forward := func(to, from net.Conn) {
		defer func() { _ = to.Close() }()
		for buffer := make([]byte, 32<<10); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			running.RLock()
			_, err = to.Write(buffer[:n])
			running.RUnlock()
			if err != nil {
				return
			}
		}
	}
	scheme := ""
	if host, h2c := api.SplitH2C(server); h2c {
		scheme, server = api.SchemeH2C, host
	}
	node := startConnNode(t, func(_ *rawNode, conn net.Conn) {
		backend, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		var back sync.WaitGroup
		back.Go(func() { forward(conn, backend) })
		forward(backend, conn)
		back.Wait()
	})
	paused := false
	resume = func() {
		if paused {
			running.Unlock()
		}
		paused = false
	}
	t.Cleanup(resume)
	return scheme + node.address(), func() { running.Lock(); paused = true }, resume
}

// ringAfterFailure returns the second ring of a test: n1 is down, and the holder has all slots.
func ringAfterFailure(t *testing.T, n1, n2 string, holder ring.NodeIndex) *ring.View {
	return viewOf(t, 2, func(table *ring.Table) {
		table.Nodes = []ring.Node{{ID: "n1", Address: n1, Status: ring.StatusDown}, up("n2", n2)}
		for slot := range table.Epochs {
			table.Epochs[slot], table.Owners[slot] = 2, holder
		}
	}, func(*api.Settings) {})
}

// waitingNode is a server whose responses are incomplete until finish is closed.
type waitingNode struct{ begun, finish chan struct{} }

func (w waitingNode) serve(rw http.ResponseWriter, r *http.Request) {
	switch {
	case strings.HasPrefix(r.URL.Path, "/kv/"):
		return
	case r.URL.Path == "/events":
		_, _ = io.WriteString(rw, "first ")
		_ = http.NewResponseController(rw).Flush()
	case r.URL.Path == "/call":
		respondToCall(rw, "\x00\x00\x00\x00\x06first ")
	default:
		_, _ = io.Copy(io.Discard, r.Body)
	}
	w.begun <- struct{}{}
	select {
	case <-w.finish:
	case <-r.Context().Done():
	}
	_, _ = io.WriteString(rw, "n1")
}

// downNodesTest is a proxy with requests that wait for n1.
type downNodesTest struct {
	proxy         *Proxy
	control       *fakeControl
	n1, n2        string
	pause, resume func()
	finish        func() // n1 completes its responses
	responses     map[string]chan string
}

var waitingRequests = map[string]string{
	"GET":               "GET /wait HTTP/1.1\r\n",
	"PUT":               "PUT /wait HTTP/1.1\r\nContent-Length: 2\r\n",
	"PUT with key":      "PUT /wait HTTP/1.1\r\nContent-Length: 2\r\nIdempotency-Key: i\r\n",
	"long PUT with key": "PUT /wait HTTP/1.1\r\nContent-Length: 200000\r\nIdempotency-Key: i\r\n",
	"events":            "GET /events HTTP/1.1\r\nAccept: text/event-stream\r\n",
	"call":              "POST /call HTTP/1.1\r\nContent-Type: application/grpc\r\nContent-Length: 2\r\n",
}

// longDeadline makes requests wait for so long that even on a slow machine they end for another reason.
func longDeadline(c *Config) { c.Deadline = 2 * wait.Limit }

// forEachProtocol runs a test over each protocol towards nodes.
func forEachProtocol(t *testing.T, test func(*testing.T, *downNodesTest), edit ...func(*Config)) {
	for _, protocol := range []string{"HTTP/1.1", "mux", "h2c"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			startServer := startMuxed
			if protocol == "h2c" {
				startServer = func(t testing.TB, handler http.HandlerFunc) string { return startH2C(t.(*testing.T), handler) }
			}
			node := waitingNode{begun: make(chan struct{}), finish: make(chan struct{})}
			d := &downNodesTest{finish: sync.OnceFunc(func() { close(node.finish) }), responses: make(map[string]chan string)}
			d.n1, d.pause, d.resume = startPausable(t, startServer(t, node.serve))
			d.n2 = startServer(t, func(w http.ResponseWriter, r *http.Request) {
				n, _ := io.Copy(io.Discard, r.Body)
				_, _ = fmt.Fprint(w, "n2 ", n)
			})
			edits := append([]func(*Config){longDeadline}, edit...)
			if protocol == "mux" {
				edits = append(edits, auto)
			}
			d.proxy, d.control = start(t, ringOf(t, 1, 1, up("n1", d.n1)), edits...)
			t.Cleanup(d.finish)
			if d.proxy.first.transports.Mux != nil {
				awaitMux(t, d.proxy)
			}
			for name, head := range waitingRequests {
				response := make(chan string, 1)
				d.responses[name] = response
				body := ""
				if _, after, found := strings.Cut(head, "Content-Length: "); found {
					size := 0
					_, _ = fmt.Sscan(after, &size)
					body = strings.Repeat("x", size)
				}
				conn := dial(t, d.proxy)
				send(t, conn, head+"Host: h\r\nX-Shard-Key: k\r\nConnection: close\r\n\r\n"+body)
				<-node.begun
				var begun []byte
				for part := make([]byte, 1); !strings.Contains(head, "/wait") && !strings.Contains(string(begun), "first "); {
					n, err := conn.Read(part)
					if err != nil {
						t.Fatal(err)
					}
					begun = append(begun, part[:n]...)
				}
				go func() {
					rest, _ := io.ReadAll(conn)
					response <- string(begun) + string(rest)
				}()
			}
			test(t, d)
		})
	}
}

// expect waits for the response to a request and checks that it has a status and a text.
func (d *downNodesTest) expect(t *testing.T, name, status, text string) {
	t.Helper()
	select {
	case got := <-d.responses[name]:
		if !strings.HasPrefix(got, "HTTP/1.1 "+status) || !strings.Contains(got, text) {
			t.Errorf("%s: got %q, want %s with %q", name, got, status, text)
		}
	case <-time.After(wait.Limit):
		t.Errorf("%s: timed out", name)
	}
}

// TestDownNode checks that requests stop waiting for a node that is down and does not respond, as soon as another one has
// their slot: they are sent there if they may run twice.
func TestDownNode(t *testing.T) {
	t.Parallel()
	log := &recordedLog{}
	forEachProtocol(t, func(t *testing.T, d *downNodesTest) {
		began := time.Now()
		d.pause()
		d.control.publish(ringAfterFailure(t, d.n1, d.n2, 1))
		d.expect(t, "GET", "200", "n2 0")
		d.expect(t, "PUT with key", "200", "n2 2")
		d.expect(t, "long PUT with key", "200", "n2 200000")
		d.expect(t, "PUT", "504", `"code":"owner_timeout"`)
		d.expect(t, "events", "200", "first ")
		d.expect(t, "call", "200", "Grpc-Status: 14\r\n")
		if took := time.Since(began); took > d.proxy.settings.current().Deadline/2 {
			t.Errorf("the last response took %v", took)
		}
	}, log.set)
}

// TestUnreachedNode checks the same for a node that is up, but has failed the proxy's check.
func TestUnreachedNode(t *testing.T) {
	t.Parallel()
	forEachProtocol(t, func(t *testing.T, d *downNodesTest) {
		d.pause()
		d.proxy.first.links.Results.Store(&api.LinkChecks{Unreached: []api.NodeID{"n1"}})
		d.control.publish(viewOf(t, 2, func(table *ring.Table) {
			table.Nodes = []ring.Node{up("n1", d.n1), up("n2", d.n2)}
			for slot := range table.Epochs {
				table.Epochs[slot], table.Owners[slot] = 2, 1
			}
		}, func(*api.Settings) {}))
		d.expect(t, "GET", "200", "n2 0")
		d.expect(t, "PUT", "504", `"code":"owner_timeout"`)
	})
}

// TestDownNodeResponds checks that a node that is down according to the control plane, but responds to the proxy, completes
// its requests.
func TestDownNodeResponds(t *testing.T) {
	t.Parallel()
	forEachProtocol(t, func(t *testing.T, d *downNodesTest) {
		d.control.publish(ringAfterFailure(t, d.n1, d.n2, 1))
		time.Sleep(2*nodehealth.DownSilenceMax + nodehealth.SearchInterval)
		d.finish()
		for name := range waitingRequests {
			d.expect(t, name, "200", "n1")
		}
	})
}

// TestDownNodeReturns checks that requests wait for a node that is down if no other one has their slot.
func TestDownNodeReturns(t *testing.T) {
	t.Parallel()
	forEachProtocol(t, func(t *testing.T, d *downNodesTest) {
		d.pause()
		d.control.publish(ringAfterFailure(t, d.n1, d.n2, 0))
		time.Sleep(2*nodehealth.DownSilenceMax + nodehealth.SearchInterval)
		d.resume()
		d.finish()
		for name := range waitingRequests {
			d.expect(t, name, "200", "n1")
		}
	})
}

// TestDownNodeStaysSilent checks that long-running requests end after the deadline of ordinary ones if their node stays
// down and silent, even if no other one has their slot.
func TestDownNodeStaysSilent(t *testing.T) {
	t.Parallel()
	forEachProtocol(t, func(t *testing.T, d *downNodesTest) {
		setDeadline(t, d.proxy, time.Second)
		d.pause()
		d.control.publish(ringAfterFailure(t, d.n1, d.n2, 0))
		d.expect(t, "events", "200", "first ")
		d.expect(t, "call", "200", "Grpc-Status: 14\r\n")
	})
}

// TestDownNodeTunnel checks that a tunnel ends if its node is down and does not respond, even if tunnels stay open when
// their slot moves.
func TestDownNodeTunnel(t *testing.T) {
	t.Parallel()
	n1, pause, _ := startPausable(t, startEcho(t).address())
	n2 := startEcho(t).address()
	proxy, control := start(t, ringOf(t, 1, 1, up("n1", n1)), func(c *Config) { c.OnMove = forward.OnMoveHold })
	conn := openTunnel(t, proxy, "a")
	send(t, conn, hello)
	expect(t, conn, hello)
	pause()
	control.publish(ringAfterFailure(t, n1, n2, 1))
	expect(t, conn, "\x88\x0b\x03\xf4node down")
}

// TestDownNodeHTTP2 checks that the requests of clients in HTTP/2 stop waiting as well.
func TestDownNodeHTTP2(t *testing.T) {
	t.Parallel()
	node := waitingNode{begun: make(chan struct{}), finish: make(chan struct{})}
	n1, pause, _ := startPausable(t, startMuxed(t, node.serve))
	n2, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, control := start(t, ringOf(t, 1, 1, up("n1", n1)), cert.security(t), longDeadline)
	t.Cleanup(func() { close(node.finish) })
	go func() {
		<-node.begun
		pause()
		control.publish(ringAfterFailure(t, n1, n2.address(), 1))
	}()
	if response, body := do(t, cert.client(t), request(t, proxy, "GET", "/wait?tenant=k", nil)); response.StatusCode != 200 || body != "ok" {
		t.Errorf("got %v %q", response, body)
	}
}
