//go:build e2e && linux

// Package soak runs proxies for long with clients that are slow, vanish or half-close, and with nodes that die. Memory and descriptors
// must level off, and no client may get a byte of another's response.
package soak

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	soakTime  = flag.Duration("soak-time", time.Minute, "how long the load lasts")
	soakPause = flag.Duration("soak-pause", 200*time.Millisecond, "the longest time between two visits of a client")
)

const (
	clientsPerKind = 4 // for each proxy
	samples        = 30
	killInterval   = 10 * time.Second
	// growthMax is how much more the last third of the samples may have than the middle third. Under Go's collector, memory swings.
	growthMax = 1.25
)

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == nodeArgument {
		runNode(os.Args[2], os.Args[3])
	}
	code := m.Run()
	cluster.RemoveBinary()
	os.Exit(code)
}

// proxy is a proxy with what was measured of it.
type proxy struct {
	name                  string
	process               *cluster.Process
	plain, secure         string // addresses
	resident, descriptors []int
}

func TestSoak(t *testing.T) {
	c := cluster.Start(t, cluster.Options{Members: 1, ControlArgs: []string{"--plan-delay", "100ms", "--keys", "header:" + keyHeader}})
	var nodes []*cluster.Process
	for i, protocol := range []string{"http", "http", "mux", "mux"} {
		id, address := fmt.Sprint("n", i+1), cluster.FreeAddress(t)
		nodes = append(nodes, cluster.Run(t, id, os.Args[0], nodeArgument, protocol, address))
		c.Static(id, address)
	}
	proxies := []*proxy{startProxy(t, c, "with io_uring"), startProxy(t, c, "without", "--no-io-uring")}
	atRest := proxies[0].openFiles(t)

	ctx, cancel := context.WithTimeout(t.Context(), *soakTime)
	defer cancel()
	var running sync.WaitGroup
	tallies := startClients(ctx, t, &running, proxies)
	running.Go(func() { killNodes(ctx, nodes) })
	for range samples {
		time.Sleep(*soakTime / samples)
		for _, p := range proxies {
			p.sample(t)
		}
	}
	running.Wait()

	for _, kind := range kinds {
		counts := tallies[kind.name]
		t.Logf("%-14s %8d whole responses, %6d without one", kind.name, counts.whole.Load(), counts.broken.Load())
		if kind.expectsResponses && counts.whole.Load() <= counts.broken.Load() {
			t.Errorf("most clients of the kind %s got no response", kind.name)
		}
	}
	for _, node := range nodes {
		node.Kill() // so that the proxies keep no idle connection for long
	}
	for _, p := range proxies {
		p.checkLevel(t, "KiB of memory", p.resident)
		p.checkLevel(t, "descriptors", p.descriptors)
		const keptMax = 2*32 + 32 // pipes, and connections to members
		wait.For(t, "the proxy to close the sockets of the load", func() bool { return p.openFiles(t) <= atRest+keptMax })
	}
}

func startProxy(t *testing.T, c *cluster.Cluster, name string, flags ...string) *proxy {
	certificate, key := authority.SelfSigned(t, 24*time.Hour, "soak.example")
	pem, secure := filepath.Join(t.TempDir(), "soak.pem"), cluster.FreeAddress(t)
	if err := os.WriteFile(pem, append(certificate, key...), 0o600); err != nil {
		t.Fatal(err)
	}
	process := c.AddProxy(append(flags, "--https-listen", secure, "--client-tls-cert", pem, "--client-tls-key", pem,
		"--head-timeout", "2s", "--stream-timeout", "2s", "--idle-timeout", "3s")...)
	last := len(c.Proxies) - 1
	c.AwaitProxy(last)
	return &proxy{name: name, process: process, plain: c.ProxyAddrs[last], secure: secure}
}

func killNodes(ctx context.Context, nodes []*cluster.Process) {
	random := rand.New(rand.NewPCG(1, 1))
	for sleep(ctx, killInterval) {
		node := nodes[random.IntN(len(nodes))]
		node.Kill()
		time.Sleep(time.Duration(random.Int64N(int64(time.Second))))
		node.Start()
	}
}

// sleep reports whether the context is still open after a pause.
func sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-time.After(pause):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (p *proxy) proc(t *testing.T) procfs.Proc {
	proc, err := procfs.NewProc(p.process.PID())
	if err != nil {
		t.Fatal(err)
	}
	return proc
}

func (p *proxy) openFiles(t *testing.T) int {
	count, err := p.proc(t).FileDescriptorsLen()
	if err != nil {
		t.Fatal(err)
	}
	return count
}

func (p *proxy) sample(t *testing.T) {
	stat, err := p.proc(t).Stat()
	if err != nil {
		t.Fatal(err)
	}
	p.resident, p.descriptors = append(p.resident, stat.ResidentMemory()>>10), append(p.descriptors, p.openFiles(t))
}

func (p *proxy) checkLevel(t *testing.T, what string, values []int) {
	t.Logf("%s, %s: %v", p.name, what, values)
	middle, last := slices.Max(values[samples/3:2*samples/3]), slices.Min(values[2*samples/3:])
	if float64(last) > growthMax*float64(middle) || slices.Max(values[2*samples/3:]) > 2*middle {
		t.Errorf("%s, the %s grow", p.name, what)
	}
}
