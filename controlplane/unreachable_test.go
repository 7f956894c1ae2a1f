package controlplane

import (
	"io"
	"net"
	"net/http"
	"sync"
	"testing"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// gate forwards connections to an address until it is shut.
type gate struct {
	listener net.Listener
	running  sync.WaitGroup

	mu    sync.Mutex
	to    string
	shut  bool
	conns []net.Conn
}

func newGate(t *testing.T) *gate {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := &gate{listener: listener}
	g.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			g.running.Go(func() { g.relay(conn) })
		}
	})
	t.Cleanup(func() { g.close(); g.running.Wait() })
	return g
}

func (g *gate) relay(from net.Conn) {
	defer from.Close()
	g.mu.Lock()
	to, err := net.Dial("tcp", g.to)
	if err != nil || g.shut {
		g.mu.Unlock()
		return
	}
	g.conns = append(g.conns, from, to)
	g.mu.Unlock()
	defer to.Close()
	g.running.Go(func() { _, _ = io.Copy(to, from); _ = to.Close() })
	_, _ = io.Copy(from, to)
}

func (g *gate) lead(to string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.to = to
}

func (g *gate) close() {
	_ = g.listener.Close()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shut = true
	for _, conn := range g.conns {
		_ = conn.Close()
	}
}

// TestUnreachableLeaderHandsOver: a firewall closes the API of the leader, which still reaches the other members. They could not forward
// a beat or a write to it, so it lets another one lead.
func TestUnreachableLeaderHandsOver(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	gate := newGate(t)
	c := &cluster{t: t, dir: t.TempDir()}
	c.edit = func(config *Config) {
		if config.Name == "c1" {
			config.Advertise = gate.listener.Addr().String()
		} else {
			gate.lead(c.members[0].APIAddr())
		}
	}
	c.open()
	wait.For(t, "c1 to lead", func() bool {
		leader := c.leading()
		if leader != c.members[0] {
			_ = leader.first.members.Transfer("c1") // it may not have caught up yet
		}
		return leader == c.members[0]
	})
	gate.close()
	wait.For(t, "another leader", func() bool {
		leader := c.leading()
		return leader != nil && leader != c.members[0]
	})
	if status := c.sendTo(c.member(1), http.MethodPost, "/v1/nodes", registration("n1", 1), nil); status != http.StatusCreated {
		t.Errorf("registering a node: status %d", status)
	}
}
