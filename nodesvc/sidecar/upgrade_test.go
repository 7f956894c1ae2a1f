package sidecar

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/wait"
)

// movingControl is a testControl whose ring changes.
type movingControl struct {
	*testControl
	next chan *ring.View // new rings
}

func (c movingControl) Watch(ctx context.Context, _ *ring.View, onView func(*ring.View)) error {
	onView(c.View())
	for {
		select {
		case view := <-c.next:
			onView(view)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// movedRing returns a ring in which another node has all slots.
func (c movingControl) movedRing(t *testing.T) *ring.View {
	t.Helper()
	old := c.View().Table
	table := ring.NewTable(old.Cluster, old.Bits, 1)
	table.Version = api.Version{Generation: 1, Number: 2}
	table.Nodes = append(append([]ring.Node{}, old.Nodes...), ring.Node{ID: "n1", Address: "127.0.0.1:2", Status: ring.StatusUp})
	for slot := range table.Epochs {
		table.Epochs[slot], table.Owners[slot] = 2, 1
	}
	view, err := ring.NewView(c.View().Settings, table)
	if err != nil {
		t.Fatal(err)
	}
	return view
}

// openInFrontOfRaw opens a sidecar for a service that handles connections by serve, except for health checks.
func openInFrontOfRaw(t *testing.T, serve func(conn net.Conn, request *http.Request, reader *bufio.Reader)) (*Sidecar, movingControl) {
	t.Helper()
	service, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			conn, err := service.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = conn.Close() }()
				reader := bufio.NewReader(conn)
				request, err := http.ReadRequest(reader)
				switch {
				case err != nil:
				case request.URL.Path == healthPathDefault && request.Header.Get("X-Raw") == "":
					_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
				default:
					serve(conn, request, reader)
				}
			}()
		}
	}()
	t.Cleanup(func() { _ = service.Close() })
	control := movingControl{newTestControl(), make(chan *ring.View)}
	config := testConfig(control, service.Addr().String())
	sidecar := openSidecar(t, config)
	control.await(t, "beat")
	return sidecar, control
}

const switching = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"

// connect opens a connection to the sidecar, and sends data.
func connect(t *testing.T, sidecar *Sidecar, data string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", sidecar.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	if _, err := io.WriteString(conn, data); err != nil {
		t.Fatal(err)
	}
	return conn
}

func expect(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Fatalf("received %q, %v, want %q", got[:n], err, want)
	}
}

// upgradeHead is the head of a request after its path, without the empty line.
const upgradeHead = " HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\nConnection: Upgrade\r\nUpgrade: websocket, h2c\r\n"

// The service receives the client's request. No byte is lost, also of those that are sent early. The tunnel ends when the slot
// moves.
func TestTunnel(t *testing.T) {
	t.Parallel()
	received, ended := make(chan *http.Request, 1), make(chan error, 1)
	sidecar, control := openInFrontOfRaw(t, func(conn net.Conn, request *http.Request, reader *bufio.Reader) {
		received <- request
		_, _ = io.WriteString(conn, switching+"Stead-Owner: mallory\r\n\r\nearly down")
		_, err := io.Copy(conn, reader)
		ended <- err
	})
	conn := connect(t, sidecar, "GET /a%2Fb?c"+upgradeHead+"\r\nearly up")
	expect(t, conn, switching+"\r\nearly down"+"early up")
	if got := <-received; got.RequestURI != "/a%2Fb?c" || got.Host != "h" || got.Header.Get("Upgrade") != "websocket" || got.Header.Get("User-Agent") != "" {
		t.Errorf("the service received %+v", got)
	}
	if open, _ := sidecar.env.tunnels.Counts(); open != 1 {
		t.Errorf("%d tunnels are open", open)
	}
	control.next <- control.movedRing(t)
	if err := <-ended; err != nil {
		t.Errorf("the service's connection ended with %v", err)
	}
	if rest, err := io.ReadAll(conn); err != nil || len(rest) > 0 {
		t.Errorf("received %q, %v", rest, err) // no Close frame, because the stream has no frames
	}
}

// When the slot moves, the client receives a Close frame.
func TestTunnelOfMovedSlot(t *testing.T) {
	t.Parallel()
	sidecar, control := openInFrontOfRaw(t, func(conn net.Conn, _ *http.Request, reader *bufio.Reader) {
		_, _ = io.WriteString(conn, switching+"\r\n")
		_, _ = io.Copy(conn, reader)
	})
	conn := connect(t, sidecar, "GET /"+upgradeHead+"\r\n\x81\x02hi")
	expect(t, conn, switching+"\r\n\x81\x02hi")
	control.next <- control.movedRing(t)
	expect(t, conn, "\x88\x07\x03\xf4moved")
	if rest, err := io.ReadAll(conn); err != nil || len(rest) > 0 {
		t.Errorf("received %q, %v", rest, err)
	}
	_ = conn.Close()
	if got := get(t, sidecar.Addr(), "/"); got.status != http.StatusMisdirectedRequest {
		t.Errorf("%+v", got)
	}
}

// Close ends tunnels, and does not wait for its own deadline.
func TestCloseEndsTunnels(t *testing.T) {
	t.Parallel()
	sidecar, _ := openInFrontOfRaw(t, func(conn net.Conn, _ *http.Request, reader *bufio.Reader) {
		_, _ = io.WriteString(conn, switching+"\r\n")
		_, _ = io.Copy(conn, reader)
	})
	conn := connect(t, sidecar, "GET /"+upgradeHead+"\r\n")
	expect(t, conn, switching+"\r\n")
	began := time.Now()
	closeSidecar(t, sidecar)
	if took := time.Since(began); took >= wait.Limit {
		t.Errorf("Close took %v", took)
	}
	expect(t, conn, "\x88\x07\x03\xf4moved")
}

// If the service does not switch protocols, its response is forwarded. Protocols that are not allowed are not requested, and none
// by a probe.
func TestNoTunnel(t *testing.T) {
	t.Parallel()
	sidecar, _ := openInFrontOfRaw(t, func(conn net.Conn, request *http.Request, _ *bufio.Reader) {
		body := fmt.Sprint(request.Header["Upgrade"], request.Header["Connection"])
		switch request.URL.Path {
		case "/other":
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
			_, _ = io.Copy(io.Discard, conn)
		default:
			_, _ = fmt.Fprintf(conn, "HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 403 Forbidden\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		}
	})
	f := func(data string, status int, body string) {
		t.Helper()
		reader := bufio.NewReader(connect(t, sidecar, data))
		got, err := http.ReadResponse(reader, nil)
		for err == nil && got.StatusCode == http.StatusEarlyHints {
			got, err = http.ReadResponse(reader, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		if content, _ := io.ReadAll(got.Body); got.StatusCode != status || !strings.Contains(string(content), body) {
			t.Errorf("%q: %s %s, want %d %s", data, got.Status, content, status, body)
		}
	}
	f("GET /"+upgradeHead+"\r\n", 403, "[websocket] [Upgrade]")
	f("GET / HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\nConnection: Upgrade\r\nUpgrade: h2c, stead-mux/1\r\n\r\n", 403, "[] []")
	f("GET / HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\nUpgrade: websocket\r\n\r\n", 403, "[] []")
	f("GET "+healthPathDefault+upgradeHead+"X-Raw: 1\r\n\r\n", 403, "[websocket] [Upgrade]")
	f("GET "+healthPathDefault+" HTTP/1.1\r\nHost: h\r\nX-Raw: 1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", 200, "")
	f("POST /"+upgradeHead+"Content-Length: 2\r\n\r\nhi", 501, "upgrade_unsupported")
	f("GET /other"+upgradeHead+"\r\n", 502, "owner_failed")
}
