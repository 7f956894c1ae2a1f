package gate

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// rig is a gate on a real node, in a bubble of synctest. The keepers and the service are fakes, and the connections are pipes.
type rig struct {
	*Gate
	t       *testing.T
	control *solo.Stateful
	node    *node.Node
	stop    func() // begins the stop of a sidecar
	clients pipes

	services sync.Map // key → http.HandlerFunc
	key      string   // of the next requests
	slots    map[api.Slot]bool
}

// inRig runs a test with a gate, of whose Config it sets Node, Stopping and Logger.
func inRig(t *testing.T, config Config, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, control: solo.NewStateful(api.StateManaged), clients: make(pipes), slots: make(map[api.Slot]bool)}
		r.openNode()
		stopping := make(chan struct{})
		r.stop = sync.OnceFunc(func() {
			close(stopping)
			check(t, r.node.Leave(context.Background()))
		})
		config.Node, config.Stopping, config.Logger = r.node, stopping, slog.New(slog.DiscardHandler)
		r.Gate = New(config)
		server := &http.Server{Handler: r.node.Guard(r.Handler(http.HandlerFunc(r.serve)))}
		go func() { _ = server.Serve(r.clients) }()
		t.Cleanup(func() {
			r.stop()
			check(t, server.Shutdown(context.Background()))
			r.Close(context.Background())
			check(t, r.node.Close(context.Background()))
		})
		r.nextKey()
		test(t, r)
	})
}

func withKeepers(keepers ...Keeper) Config { return Config{Keepers: keepers} }

func (r *rig) openNode() {
	config := node.NewConfig()
	config.ID, config.Advertise, config.ControlPlane, config.Service = solo.Node, "127.0.0.1:1", r.control, stateless{}
	var err error
	r.node, err = node.Open(config)
	check(r.t, err)
	wait.For(r.t, "all slots", func() bool {
		synctest.Wait()
		return r.node.Ready() == nil && len(r.node.Slots()) == 1<<api.SlotBitsMin
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// nextKey has the next requests use a key in a slot that no earlier one has.
func (r *rig) nextKey() {
	for r.key += "k"; r.slots[r.slot()]; {
		r.key += "k"
	}
	r.slots[r.slot()] = true
}

func (r *rig) slot() api.Slot { return r.node.View().Slot([]byte(r.key)) }

func (r *rig) serve(w http.ResponseWriter, request *http.Request) {
	service, _ := r.services.Load(request.Header.Get(api.HeaderKey))
	service.(http.HandlerFunc)(w, request)
}

// dial sends the head of a request for the present key, and reads nothing. From then on, service gets the requests of that key.
func (r *rig) dial(method, fields string, service http.HandlerFunc) net.Conn {
	r.services.Store(r.key, service)
	conn, server := net.Pipe()
	r.t.Cleanup(func() { _ = conn.Close() })
	r.clients <- server
	_, err := fmt.Fprintf(conn, "%s / HTTP/1.1\r\nHost: x\r\n%s: %s\r\n%sConnection: close\r\n\r\n", method, api.HeaderKey, r.key, fields)
	check(r.t, err)
	synctest.Wait()
	return conn
}

// send is dial for a client that reads.
func (r *rig) send(method, fields string, service http.HandlerFunc) *client {
	c := &client{Conn: r.dial(method, fields, service), ended: make(chan struct{})}
	go func() {
		defer close(c.ended)
		_, _ = io.Copy(&c.received, c.Conn)
	}()
	synctest.Wait()
	return c
}

type client struct {
	net.Conn
	received strings.Builder
	ended    chan struct{}
}

// soFar returns what has arrived without a wait.
func (c *client) soFar() string {
	synctest.Wait()
	return c.received.String()
}

// all returns what has arrived when the connection has ended.
func (c *client) all(t *testing.T) string {
	t.Helper()
	wait.For(t, "the end of the response", c.hasEnded)
	return c.soFar()
}

func (c *client) hasEnded() bool {
	synctest.Wait()
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// want checks that the whole response has some parts.
func (c *client) want(t *testing.T, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if got := c.all(t); !strings.Contains(got, part) {
			t.Errorf("the client got %.400q, want %q", got, part)
		}
	}
}

// pipes is a listener.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if conn, isOpen := <-p; isOpen {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { close(p); return nil }
func (pipes) Addr() net.Addr { return new(net.UnixAddr) }

// stateless is a service of the node that stores nothing.
type stateless struct{}

func (stateless) Apply(api.Slot, []byte) (any, error) { return nil, nil }
func (stateless) Snapshot(api.Slot, io.Writer) error  { return nil }
func (stateless) Restore(api.Slot, io.Reader) error   { return nil }
func (stateless) Drop(api.Slot) error                 { return nil }
