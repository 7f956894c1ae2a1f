package nodesync

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// TestRandomDays runs two copies at once, and pauses each before every request. In between, servers come, go, move and swap addresses, the
// source fails, a copy is restarted, and an operator drains, undrains and adopts nodes. No step may break a rule, and in the end the nodes
// equal the source.
func TestRandomDays(t *testing.T) {
	taken := make(map[api.SourceAction]int)
	for seed := range uint64(tier.Size(8, 40)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			d := newDay(t, seed, taken)
			copies := []*syncCopy{d.start(), d.start()}
			for range 600 {
				d.happen(copies)
				d.checkNodes()
			}
			for _, c := range copies {
				c.stop()
			}
			d.checkEnd()
		})
	}
	if len(taken) != 8 {
		t.Errorf("the days have only the steps %v", taken)
	}
}

var names = []api.NodeID{"a", "b", "c", "d", "e", "f", "g"}

// day has what is true, apart from the cluster.
type day struct {
	*model
	random  *rand.Rand
	rules   decide.Rules
	taken   map[api.SourceAction]int
	servers map[api.NodeID]string
	version int // of servers
	applied int // the newest version from which a change was made

	operators map[api.NodeID]bool             // nodes that the operator has drained
	adopted   map[api.NodeID]api.Registration // nodes that the operator has registered
	drainedAt map[api.NodeID]time.Time
}

func newDay(t *testing.T, seed uint64, taken map[api.SourceAction]int) *day {
	d := &day{
		model: newModel(t, api.ReadingLevel-int(seed%3/2)), random: rand.New(rand.NewPCG(seed, 0)), taken: taken, servers: make(map[api.NodeID]string),
		rules:     decide.Rules{OnDown: api.OnDownReset, RemoveAfter: removeAfter},
		operators: make(map[api.NodeID]bool), adopted: make(map[api.NodeID]api.Registration), drainedAt: make(map[api.NodeID]time.Time),
	}
	if seed%4 == 3 {
		d.rules.OnDown = api.OnDownWait
	}
	for _, name := range names[:4] {
		d.place(name)
	}
	return d
}

// place gives a server an address. A server that has it gets the first one's old address, or ends.
func (d *day) place(name api.NodeID) {
	address, old := fmt.Sprintf("10.0.0.%d:80", 1+d.random.IntN(9)), d.servers[name]
	for other, at := range d.servers {
		if at == address {
			d.servers[other] = old
		}
	}
	d.servers[name] = address
	maps.DeleteFunc(d.servers, func(_ api.NodeID, at string) bool { return at == "" })
	d.version++
}

func (d *day) listens(address string) bool {
	return slices.Contains(slices.Collect(maps.Values(d.servers)), address)
}

func (d *day) happen(copies []*syncCopy) {
	name, i := names[d.random.IntN(len(names))], d.random.IntN(len(copies))
	switch n := d.random.IntN(100); {
	case n < 5:
		d.place(name)
	case n < 9:
		delete(d.servers, name)
		d.version++
	case n < 15:
		d.lead(d.listens)
	case n < 18:
		d.now = d.now.Add(time.Duration(d.random.Int64N(int64(removeAfter))).Truncate(time.Millisecond))
	case n < 20:
		copies[i].stop()
		copies[i] = d.start()
	case n < 26:
		d.operate(name)
	default:
		copies[i].resume()
	}
}

func (d *day) operate(name api.NodeID) {
	node := d.state.Nodes.Get(name)
	if node == nil {
		return
	}
	switch n := d.random.IntN(20); {
	case n < 7:
		d.operators[name] = d.propose(ringstate.Drain{Node: name, On: true}, 0).Problem == nil
	case n < 16:
		d.must(ringstate.Drain{Node: name})
		delete(d.operators, name)
	case n < 19:
		if d.propose(ringstate.Remove{Node: name}, 0).Problem == nil {
			delete(d.operators, name)
			delete(d.adopted, name)
		}
	default:
		own := node.Registration
		own.Meta = nil
		if d.propose(ringstate.Register{Registration: own}, 0).Problem == nil {
			d.adopted[name] = own
		}
	}
}

// answer returns all servers.
func (d *day) answer() (answer decide.Answer) {
	for _, name := range slices.Sorted(maps.Keys(d.servers)) {
		answer.Servers = append(answer.Servers, decide.Server{ID: name, Address: d.servers[name]})
	}
	return answer
}

func (d *day) checkNodes() {
	for name, isDrained := range d.operators {
		if node := d.state.Nodes.Get(name); isDrained && (node == nil || !node.Draining) {
			d.t.Fatalf("the operator's drain of %s is undone: %+v", name, node)
		}
	}
	for name, own := range d.adopted {
		if node := d.state.Nodes.Get(name); node == nil || !reflect.DeepEqual(node.Registration, own) {
			d.t.Fatalf("the operator's node %s has changed: %+v", name, node)
		}
	}
	running := make(map[string]api.NodeID)
	for _, node := range d.state.Nodes.List() {
		if other := running[node.Registration.Address]; other != "" && node.Status != api.NodeDown {
			d.t.Fatalf("%s and %s get requests at one address", other, node.ID())
		} else if node.Status != api.NodeDown {
			running[node.Registration.Address] = node.ID()
		}
	}
}

// checkEnd has the operator remove their own nodes and confirm any loss. Then a few rounds must reach the source's answer.
func (d *day) checkEnd() {
	for _, name := range slices.Sorted(maps.Keys(d.adopted)) {
		d.must(ringstate.Remove{Node: name, Force: true})
		delete(d.operators, name)
	}
	d.servers["last"] = "10.0.1.1:80" // so that a node can take the slots of the others
	d.rules.AllowsLoss = true
	var done decide.Plan
	for range 4 {
		done = d.round(d.answer(), d.rules)
		d.lead(d.listens)
		d.now = d.now.Add(removeAfter)
	}
	if len(done.Steps)+len(done.Problems) > 0 {
		d.t.Errorf("the last round has %+v", done)
	}
	for name, address := range d.servers {
		node := d.state.Nodes.Get(name)
		if node == nil || node.Registration.Address != address || node.Status != api.NodeUp || node.Draining != d.operators[name] {
			d.t.Errorf("the server %s at %s has the node %+v", name, address, node)
		}
	}
	for _, node := range d.state.Nodes.List() {
		if d.servers[node.ID()] == "" && node.ResetsOnDown() && !d.operators[node.ID()] {
			d.t.Errorf("the node %s has no server", node.ID())
		}
	}
}
