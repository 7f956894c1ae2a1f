package dataplane

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

func byServerName(c *Config) { c.TCP.Listen, c.TCP.Key = "127.0.0.1:0", ports.TCPKeyServerName }
func byClientIP(c *Config)   { c.TCP.Listen, c.TCP.Key = "127.0.0.1:0", ports.TCPKeyClientIP }

// greet sends a node's name before the client has said anything, and then sends back what it receives.
func greet(conn net.Conn, name string) {
	_, _ = io.WriteString(conn, name)
	_, _ = io.Copy(conn, conn)
}

func startGreeter(t *testing.T, name string) ring.Node {
	return up(name, startConnNode(t, func(_ *rawNode, conn net.Conn) { greet(conn, name) }).address())
}

func startTLSGreeter(t *testing.T, name string) ring.Node {
	pair, err := tls.X509KeyPair(authority.SelfSigned(t, time.Hour, "*.example.com"))
	if err != nil {
		t.Fatal(err)
	}
	return up(name, startConnNode(t, func(_ *rawNode, conn net.Conn) {
		greet(tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{pair}}), name)
	}).address())
}

// ringOfHosts is ringOf with a rule on hosts, after one that no connection can meet.
func ringOfHosts(t *testing.T, number uint64, set func(*api.Settings), nodes ...ring.Node) *ring.View {
	return viewOf(t, number, func(table *ring.Table) {
		table.Nodes = nodes
		for slot := range table.Epochs {
			table.Epochs[slot], table.Owners[slot] = api.Epoch(number), ring.NodeIndex(slot%len(nodes))
		}
	}, func(settings *api.Settings) {
		settings.Keys = []string{"header:X-Shard-Key", "host:{key}.example.com"}
		set(settings)
	})
}

func asUsual(*api.Settings) {}

func holderOf(view *ring.View, key string) string {
	_, _, node, _ := view.Locate([]byte(key))
	return string(node.ID)
}

// dialTCP connects from 127.0.0.host.
func dialTCP(t *testing.T, proxy *Proxy, host int) *net.TCPConn {
	t.Helper()
	conn, err := dialerOn(host).Dial("tcp", proxy.TCPAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	return conn.(*net.TCPConn)
}

func dialerOn(host int) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(fmt.Sprint("127.0.0.", host))}}
}

// expectReset reads to the end, which must be a reset.
func expectReset(t *testing.T, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(wait.Limit))
	if rest, err := io.ReadAll(conn); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("received %q, %v, want a reset", rest, err)
	}
}

// expectResetFrom connects from 127.0.0.host. The reset may arrive before the dial has returned.
func expectResetFrom(t *testing.T, proxy *Proxy, host int) {
	t.Helper()
	conn, err := dialerOn(host).Dial("tcp", proxy.TCPAddr())
	if errors.Is(err, syscall.ECONNRESET) {
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	expectReset(t, conn)
}

func asClientOf(name string, conn net.Conn) *tls.Conn {
	return tls.Client(conn, &tls.Config{ServerName: name, InsecureSkipVerify: true})
}

// greeting returns the name of the node that a TLS client reaches, or its error.
func greeting(conn *tls.Conn) string {
	defer conn.Close()
	name := make([]byte, len("n1"))
	if _, err := io.ReadFull(conn, name); err != nil {
		return err.Error()
	}
	return string(name)
}

// listingControl lists the host shop.acme.com for a key.
type listingControl struct {
	*fakeControl
	key string
}

func (c listingControl) DomainUpdate(context.Context, api.ProxyID, api.Version) (api.DomainUpdate, error) {
	view, _ := c.current()
	return api.DomainUpdate{Cluster: view.Table.Cluster, Revision: api.Version{Generation: 1, Number: 1}, IsWhole: true,
		Changed: []*api.DomainRecord{{Host: "shop.acme.com", Key: c.key}}}, nil
}
