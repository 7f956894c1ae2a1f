//go:build bench && linux

package bench

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/wait"
)

var (
	distantMembers = []string{"c1", "c2", "c3"}
	distantProxies = []string{"p1", "p2"}
	distantNodes   = []string{"n1", "n2", "n3"}
)

const (
	distantKeys  = 120
	distantSlots = 512
	ttlDefault   = 2 * time.Second
	ttlPerTrip   = 20 // round trips

	faultKeys      = 3                      // keys that are used after a fault
	faultEvery     = 100 * time.Millisecond // between two requests for one of them
	attemptTimeout = 2 * time.Second        // of each request
	faultTimeout   = time.Minute
)

// distantCluster is a cluster of which each process has a host of its own. Its flags are those that
// docs/operating/members.md recommends for the distance.
type distantCluster struct {
	t         *testing.T
	network   *hosts.Network
	roundTrip time.Duration
	binary    string
	control   string // the members' addresses
	processes map[string]*cluster.Process
	client    *client.Client
	stores    []*kv // through each proxy
}

// runIsolated runs the test again in namespaces of its own, where it may make hosts. It returns true there. binary compiles stead
// before, because the isolated run has no network.
func runIsolated(t *testing.T, binary func(testing.TB) string) bool {
	if !hosts.Isolated() {
		binary(t)
	}
	return hosts.IsolateTest(t)
}

// startDistantCluster starts a cluster. The network has more hosts, on which nothing runs yet.
func startDistantCluster(t *testing.T, number int, roundTrip time.Duration, slots int, binary string, more ...string) *distantCluster {
	network, err := hosts.NewNetwork(number, roundTrip, roundTrip/10, slices.Concat(distantMembers, distantProxies, distantNodes, more)...)
	if err != nil {
		t.Skip(err)
	}
	c := &distantCluster{t: t, network: network, roundTrip: roundTrip, binary: binary, processes: map[string]*cluster.Process{}}
	var members []string
	for _, name := range distantMembers {
		members = append(members, network.Address(name)+":7400")
	}
	if c.client, err = client.New(client.Config{Members: members, Actor: "benchmark"}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.client.Close)
	c.control = strings.Join(members, ",")
	for _, name := range distantMembers {
		c.start(name, "control", "--name", name, "--listen", network.Address(name)+":7400", "--raft-listen", network.Address(name)+":7401",
			"--join", c.control, "--expect", fmt.Sprint(len(members)), "--state", "managed", "--replicas", "2", "--slots", fmt.Sprint(slots),
			"--member-round-trip", max(controlplane.MemberRoundTripDefault, roundTrip).String())
	}
	c.state() // is there once the members have a leader
	for _, name := range distantNodes {
		c.startNode(name)
	}
	for _, name := range distantProxies {
		c.start(name, "proxy", "--id", name, "--listen", network.Address(name)+":8080", "--admin-listen", network.Address(name)+":8081",
			"--control", c.control, "--connections", "1000")
		c.stores = append(c.stores, newKV(network.Address(name)+":8080"))
	}
	awaitSettled(t, c.client, len(distantNodes))
	for i := range distantKeys {
		for _, store := range c.stores {
			c.retry(func(ctx context.Context) error { return store.put(ctx, keyOf(i), []byte("first")) })
		}
	}
	return c
}

func (c *distantCluster) startNode(name string) {
	c.start(name, "node", "--id", name, "--listen", c.network.Address(name)+":7500", "--control", c.control,
		"--ttl", max(ttlDefault, ttlPerTrip*c.roundTrip).String())
}

func (c *distantCluster) start(name string, args ...string) {
	args = append(args, "--insecure", "--data-dir", c.t.TempDir())
	path, args := c.network.Command(name, append([]string{c.binary}, args...)...)
	c.processes[name] = cluster.Run(c.t, name, path, args...)
}

// retry calls do until it succeeds. Its pause is the resolution of controlOutage.
func (c *distantCluster) retry(do func(context.Context) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), faultTimeout)
	defer cancel()
	for {
		err := do(ctx)
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			c.t.Fatal(err)
		}
		time.Sleep(faultEvery)
	}
}

func (c *distantCluster) state() (state api.Cluster) {
	c.t.Helper()
	c.retry(func(ctx context.Context) (err error) {
		state, err = c.client.Cluster(ctx)
		return err
	})
	return state
}

// term counts the elections since the cluster was founded.
func (c *distantCluster) term() uint64 { return c.state().Term }

func (c *distantCluster) leader() (name string) {
	c.t.Helper()
	wait.For(c.t, "a leader", func() bool {
		for _, member := range c.state().Members {
			if member.Leader {
				name = member.Name
				return true
			}
		}
		return false
	})
	return name
}

// awaitMember waits until a member takes part again.
func (c *distantCluster) awaitMember(name string) {
	c.t.Helper()
	c.retry(func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.network.Address(name)+":7400/readyz", nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s is not ready: %s", name, response.Status)
		}
		return nil
	})
}

// warnings counts the warnings and errors that the processes have logged, and shows them.
func (c *distantCluster) warnings() (count int) {
	for name, process := range c.processes {
		for line := range strings.Lines(process.Output()) {
			if strings.Contains(line, "level=WARN") || strings.Contains(line, "level=ERROR") {
				c.t.Logf("%s: %s", name, line)
				count++
			}
		}
	}
	return count
}

// load reads and writes in turns, through all proxies, and returns how long the responses took.
func (c *distantCluster) load(duration time.Duration) (reads, writes []time.Duration) {
	var mu sync.Mutex
	var all sync.WaitGroup
	ticker := time.NewTicker(time.Second / distanceRate)
	defer ticker.Stop()
	for i := range int(duration.Seconds() * distanceRate) {
		<-ticker.C
		store, key := c.stores[i/2%len(c.stores)], keyOf(i/2%distantKeys)
		all.Go(func() {
			start, times := time.Now(), &reads
			var err error
			if i%2 == 0 {
				_, err = store.get(c.t.Context(), key)
			} else {
				times, err = &writes, store.put(c.t.Context(), key, []byte(fmt.Sprint(i)))
			}
			if err != nil {
				c.t.Errorf("without a fault: %v", err)
				return
			}
			took := time.Since(start)
			mu.Lock()
			defer mu.Unlock()
			*times = append(*times, took)
		})
	}
	all.Wait()
	return reads, writes
}
