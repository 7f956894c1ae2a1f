//go:build linux

package twin

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// patience ends a wait that would never end.
const patience = time.Minute

// service is a copy of testdata/service.py.
type service struct {
	address string
	pattern string // absolute
}

func newService(t *testing.T, v variant) (s service, command []string) {
	dir := t.TempDir()
	s = service{address: cluster.FreeAddress(t), pattern: filepath.Join(dir, "data", v.pattern)}
	_, port, _ := net.SplitHostPort(s.address) // the address is valid
	return s, append(v.program(t), port, s.pattern, filepath.Join(dir, "outside"))
}

// program returns the command of the service, without its arguments.
func (v variant) program(t *testing.T) []string {
	command := []string{cluster.Python(t), "-BS", "testdata/service.py"}
	if !v.isNewest {
		return command
	}
	return append([]string{"env", "LD_PRELOAD=" + cluster.NewestSQLite(t) + "/lib/libsqlite3.so"}, command...)
}

// node is a sidecar with its service.
type node struct {
	*cluster.Process
	service
	id      api.NodeID
	dataDir string

	differences map[string]bool // lines of its log that newDifferences has returned
}

func (n *node) setAside() string { return filepath.Join(n.dataDir, "set-aside") }

// twins are the service alone, and the cluster. At most one node is away at a time.
type twins struct {
	t      *testing.T
	binary string
	variant
	alone    service
	cluster  *cluster.Cluster
	nodes    []*node
	view     *ring.View // for the slots of keys
	counts   *counts
	patience time.Duration

	slots  []api.SlotConfig // as of the last fault
	away   *node            // nil: none
	reason fault            // why it is away
	trials int
}

func startTwins(t *testing.T, binary string, v variant, counts *counts) *twins {
	w := &twins{t: t, binary: binary, variant: v, counts: counts, patience: patience}
	alone, command := newService(t, v)
	w.alone = alone
	cluster.Run(t, "the service alone", command[0], command[1:]...)
	w.cluster = cluster.Start(t, cluster.Options{Members: 1, State: api.StateManaged, Replicas: 2, Binary: binary,
		ControlArgs: []string{"--keys", "query:key", "--no-key", "any", "--slots", "256", "--plan-delay", "100ms"}})
	for _, id := range []api.NodeID{"n1", "n2", "n3"} {
		w.nodes = append(w.nodes, w.startNode(id))
	}
	w.cluster.AddProxy("--deadline", patience.String())
	w.cluster.Settle()
	err := w.settle()
	if err == nil {
		w.view, err = w.cluster.Client.Ring(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// startNode starts a node that is not taken for down on a busy machine, so that slots move only after the faults of a sequence.
func (w *twins) startNode(id api.NodeID) *node {
	s, command := newService(w.t, w.variant)
	n := &node{service: s, id: id, dataDir: w.t.TempDir(), differences: map[string]bool{}}
	// The service keeps no rows in memory. A restart for caches would close the connections that its habits keep, and a job's write
	// just before the restart would be set aside.
	mode := append([]string{"--health", "", "--health-interval", "100ms", "--health-failures", "200", "--sqlite", s.pattern,
		"--caches=false", "--upstream", s.address, "--"}, command...)
	if w.isPerKey() {
		mode = perKeyArguments(w.program(w.t), w.t.TempDir())
	} else if w.hasFiles() {
		mode = append([]string{"--files", filesOf(s.pattern)}, mode...)
	}
	n.Process = w.cluster.RunNode(w.t, string(id), w.binary, append([]string{"sidecar", "--id", string(id), "--listen", cluster.FreeAddress(w.t),
		"--control", w.cluster.APIs[0], "--data-dir", n.dataDir, "--ttl", "20s"}, mode...)...)
	return n
}

// node returns nil if no node has the id.
func (w *twins) node(id api.NodeID) *node {
	if i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.id == id }); i >= 0 {
		return w.nodes[i]
	}
	return nil
}

func (w *twins) slotOf(key string) api.SlotConfig { return w.slots[w.view.Slot([]byte(key))] }

func (w *twins) primaryOf(key string) *node { return w.node(w.slotOf(key).Primary) }

// another returns a node other than n that serves slots.
func (w *twins) another(n *node, which int) *node {
	others := slices.DeleteFunc(slices.Clone(w.nodes), func(other *node) bool { return other == n || other == w.away })
	return others[which%len(others)]
}

// keyOn returns a key that starts with prefix, and that n serves.
func (w *twins) keyOn(n *node, prefix string) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint(prefix, i); w.primaryOf(key) == n {
			return key
		}
	}
}

// inject returns when the cluster has settled after the fault. No node may be away.
func (w *twins) inject(f fault, n *node) error {
	w.counts.add("faults", string(f))
	w.away, w.reason = n, f
	switch f {
	case kill:
		n.Kill()
	case restart:
		return w.restart(n)
	case drain:
		if _, err := w.cluster.Client.Drain(w.t.Context(), n.id); err != nil {
			return fmt.Errorf("cannot drain %s: %w", n.id, err)
		}
	}
	return w.settle()
}

func (w *twins) restart(n *node) error {
	before, err := w.cluster.Client.Node(w.t.Context(), n.id)
	if err != nil {
		return fmt.Errorf("cannot look up %s: %w", n.id, err)
	}
	n.Stop()
	n.Start()
	w.away = nil
	if !w.eventually(func() bool {
		now, err := w.cluster.Client.Node(w.t.Context(), n.id)
		return err == nil && now.Boot != before.Boot && now.Status == api.NodeUp
	}) {
		return fmt.Errorf("%s does not return after a restart", n.id)
	}
	return w.settle()
}

// bringBack returns when all three nodes serve their slots.
func (w *twins) bringBack() error {
	n := w.away
	if n == nil {
		return nil
	}
	w.counts.add("faults", string(back))
	w.away = nil
	if w.reason != drain {
		n.Start()
	} else if _, err := w.cluster.Client.Undrain(w.t.Context(), n.id); err != nil {
		return fmt.Errorf("cannot undrain %s: %w", n.id, err)
	}
	return w.settle()
}

// settle waits until no slot has to move, and records the slots. Unlike Cluster.Settle, it does not wait for the proxy, so the next
// action may meet an old ring, and it returns an error, so that the failing sequence can be reported.
func (w *twins) settle() error {
	var unsettled string
	if !w.eventually(func() bool {
		ctx, cancel := context.WithTimeout(w.t.Context(), patience)
		defer cancel()
		feed, err := w.cluster.Client.Slots(ctx)
		if err != nil {
			unsettled = err.Error()
			return false
		}
		w.slots = feed.Slots
		unsettled = w.unsettled()
		return unsettled == ""
	}) {
		return fmt.Errorf("the cluster does not settle: %s", unsettled)
	}
	return nil
}

// unsettled names a slot or a node for which a move is to come, if there is one.
func (w *twins) unsettled() string {
	serving := map[*node]bool{}
	for _, slot := range w.slots {
		want := slices.DeleteFunc(slices.Clone(slot.Want), func(id api.NodeID) bool { return w.node(id) == w.away })
		if len(want) == 0 || slot.Primary != want[0] || len(slot.ISR) != len(want) || len(want) < 2 && (w.away == nil || w.reason == drain) ||
			slices.ContainsFunc(slot.ISR, func(r api.Replica) bool { return !slices.Contains(want, r.Node) }) {
			return fmt.Sprintf("%+v", slot)
		}
		serving[w.node(slot.Primary)] = true
	}
	for _, n := range w.nodes {
		if n != w.away && !serving[n] {
			return string(n.id) + " serves no slot"
		}
	}
	return ""
}

// eventually polls until reached returns true, and reports whether it did in time.
func (w *twins) eventually(reached func() bool) bool { return wait.Within(w.patience, reached) }
