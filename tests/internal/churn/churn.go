// Package churn tests stead nodes sync with any source. Servers come, go, change addresses and are replaced under load, while the source
// also fails and lists nothing. The cluster is one of caches, so no request may fail, and a server that keeps its name must keep its keys.
//
// The caller starts the cluster, and stead nodes sync --watch with a --remove-after that outlasts the test.
package churn

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/wait"
)

// Setup is a running cluster with its source.
type Setup struct {
	Members *client.Client
	// Member and Proxy are host:port.
	Member, Proxy string
	// Listen listens at a new IP address.
	Listen func() net.Listener
	// Publish makes the source list addresses by name, and work again after Break. ending names a server that is about to stop, or none.
	Publish func(addresses map[string]string, ending string)
	Break   func()
	// KnowsEnds says that the source reports the end of a server, so that no loss needs a confirmation.
	KnowsEnds bool
	// Log returns what stead nodes sync --watch has printed.
	Log func() string
	// Once runs stead nodes sync for the same source, with more flags.
	Once func(flags ...string) (output string, err error)
}

// server responds with its name.
type server struct {
	http.Server
	name atomic.Value // string
}

type run struct {
	Setup
	t       *testing.T
	servers map[string]*server
	load    *load
}

// Run runs all scenes.
func Run(t *testing.T, setup Setup) {
	r := &run{Setup: setup, t: t, servers: make(map[string]*server), load: newLoad(setup.Proxy)}
	for _, name := range []string{"a.test", "b.test", "c.test"} {
		r.start(name)
	}
	r.settle()
	r.load.start()
	defer r.load.end(t)
	r.start("d.test")
	r.settle()
	owners := r.owners()
	for _, scene := range []func(){r.moveOne, r.swapTwo, r.breakSource, r.restartAll} {
		scene()
		r.settle()
		r.awaitOwners(owners)
	}
	r.renameAll()
	r.loseMost()
}

func (r *run) start(name string) {
	listener, s := r.Listen(), &server{}
	s.Addr = listener.Addr().String()
	s.name.Store(name)
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, s.name.Load()) })
	go func() { _ = s.Serve(listener) }()
	r.t.Cleanup(func() { _ = s.Close() })
	r.servers[name] = s
}

// stop ends a server as a rollout does: the source first says that it ends.
func (r *run) stop(name string) {
	r.Publish(r.addresses(), name)
	wait.For(r.t, "the drain of "+name, func() bool { return r.nodes()[name].Draining })
	_ = r.servers[name].Close()
	delete(r.servers, name)
}

// moveOne kills a server before the source knows.
func (r *run) moveOne() {
	_ = r.servers["a.test"].Close()
	r.start("a.test")
}

// swapTwo swaps addresses at which the checks never fail.
func (r *run) swapTwo() {
	r.servers["b.test"], r.servers["c.test"] = r.servers["c.test"], r.servers["b.test"]
	r.servers["b.test"].name.Store("b.test")
	r.servers["c.test"].name.Store("c.test")
}

func (r *run) breakSource() {
	f := func(words string, fault func()) {
		fault()
		if output, err := r.Once(); err == nil || !strings.Contains(output, words) {
			r.t.Errorf("got %v and %q, want a failure with %q", err, output, words)
		}
		wait.For(r.t, "the message "+words, func() bool { return strings.Contains(r.Log(), words) })
		r.expectNoDrain()
	}
	f("cannot read", r.Break)
	if !r.KnowsEnds {
		f("lists no server", func() { r.Publish(nil, "") })
	}
}

// restartAll is the rollout of a StatefulSet.
func (r *run) restartAll() {
	for _, name := range slices.Sorted(maps.Keys(r.servers)) {
		r.stop(name)
		r.start(name)
		r.settle()
	}
}

// renameAll is the rollout of a Deployment.
func (r *run) renameAll() {
	for _, name := range slices.Sorted(maps.Keys(r.servers)) {
		r.start("new-" + name)
		r.settle()
		r.stop(name)
	}
	r.settle()
	r.expectNoAlert("a.test")
	r.mustSync("--remove-after=0s")
	if nodes := r.nodes(); len(nodes) != len(r.servers) {
		r.t.Errorf("the nodes are %v", slices.Sorted(maps.Keys(nodes)))
	}
}

// expectNoAlert checks that a node whose server has ended in a rollout raises no alert.
func (r *run) expectNoAlert(name string) {
	wait.For(r.t, name+" to be down", func() bool { return r.nodes()[name].Status == api.NodeDown })
	metrics, err := r.load.getFrom(r.Member, "/metrics")
	if err != nil || strings.Contains(metrics, `stead_problem{id="`+name) {
		r.t.Errorf("got %v, or a problem of %s", err, name)
	}
}

func (r *run) loseMost() {
	r.servers = map[string]*server{"new-a.test": r.servers["new-a.test"]}
	r.Publish(r.addresses(), "")
	if r.KnowsEnds {
		r.settle()
		return
	}
	wait.For(r.t, "the advice", func() bool { return strings.Contains(r.Log(), "--confirm-loss") })
	if output, err := r.Once(); err == nil || !strings.Contains(output, "3 of 4 nodes are gone") {
		r.t.Errorf("got %v and %q", err, output)
	}
	if output := r.mustSync("--confirm-loss", "--dry-run"); strings.Count(output, "would drain") != 3 {
		r.t.Errorf("the dry run prints %q", output)
	}
	r.expectNoDrain()
	r.mustSync("--confirm-loss")
	r.settle()
}

func (r *run) mustSync(flags ...string) string {
	output, err := r.Once(flags...)
	if err != nil {
		r.t.Fatalf("%v: %v\n%s", flags, err, output)
	}
	return output
}

func (r *run) expectNoDrain() {
	nodes := r.nodes()
	for name := range r.servers {
		if _, exists := nodes[name]; !exists {
			r.t.Errorf("%s is removed", name)
		}
	}
	for name, node := range nodes {
		if node.Draining {
			r.t.Errorf("%s is drained", name)
		}
	}
}

func (r *run) addresses() map[string]string {
	addresses := make(map[string]string)
	for name, s := range r.servers {
		addresses[name] = s.Addr
	}
	return addresses
}

func (r *run) nodes() map[string]api.Node {
	list, err := r.Members.Nodes(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	nodes := make(map[string]api.Node)
	for _, node := range list.Nodes {
		nodes[string(node.ID)] = node
	}
	return nodes
}

// settle publishes the servers, and waits until each of them, and no other, has slots and gets requests.
func (r *run) settle() {
	r.Publish(r.addresses(), "")
	wait.NoError(r.t, func() error {
		serving := make(map[string]string)
		for name, node := range r.nodes() {
			if node.Slots > 0 && node.Lent == 0 {
				serving[name] = node.Address
			}
		}
		if !maps.Equal(serving, r.addresses()) {
			return fmt.Errorf("%v have slots, want %v\n%s", serving, r.addresses(), r.Log())
		}
		return nil
	})
	wait.NoError(r.t, r.checkProxy)
}
