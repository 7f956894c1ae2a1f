package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// ChangeKindBalance is the kind of a change that places slots by their load.
const ChangeKindBalance = "balance"

// placement is the part with the exceptions to the even distribution of slots.
type placement struct {
	Homes Homes `json:"homes,omitempty"`
	Pins  []Pin `json:"pins,omitempty"` // sorted by key
}

// commands returns none: homes and pins change together with the wanted replicas, in Want, ApplyPlan and Cancel.
func (*placement) commands() commandTable { return nil }

func (p *placement) check(s *State) error {
	for i, pin := range p.Pins {
		if int(pin.Slot) >= s.SlotCount() || i > 0 && p.Pins[i-1].Key >= pin.Key {
			return api.NewProblem(api.CodeInvalid, "the pin of slot %d is out of order, or the slot does not exist", pin.Slot)
		}
	}
	if problem := p.checkHomes(s); problem != nil {
		return problem
	}
	return nil
}

// restore keeps the cluster's own pins if it keeps its hosts and limits.
func (p *placement) restore(t *txn, from *State, _ GenerationStart) {
	*p = from.parts.Placement
	if t.before.hasOwners() && t.before.knowsKeysAsWellAs(from) {
		p.Pins = t.before.parts.Placement.Pins
	}
}

// rebuild takes the pins, because new nodes may have the old names. Homes have the indexes of nodes that are gone.
func (p *placement) rebuild(_ *txn, lost *State) { *p = placement{Pins: lost.parts.Placement.Pins} }

func (*placement) redact() {}

func (p *placement) needsArchiving(before *State) bool {
	return !isShared(before.parts.Placement.Pins, p.Pins)
}

// Homes has a row for each slot that was balanced, moved or pinned: the replicas that it would have if only the number of slots
// counted. Plans distribute these rows, so that they neither undo an exception nor make up for it. Each slot has big-endian uint16s: its
// number, and R node indexes. An index may be of a node that is gone.
type Homes []byte

// Add returns the homes with that of a later slot.
func (h Homes) Add(slot ring.Slot, row []ring.NodeIndex) Homes {
	return append(h, PackWant(append([]ring.NodeIndex{ring.NodeIndex(slot)}, row...))...)
}

// Homes yields the slots that are exceptions, with their homes.
func (s *State) Homes() iter.Seq2[ring.Slot, []ring.NodeIndex] {
	return func(yield func(ring.Slot, []ring.NodeIndex) bool) {
		numbers, _ := unpackWant(s.parts.Placement.Homes, len(s.parts.Placement.Homes)/2) // checkHomes has accepted them
		for entry := range slices.Chunk(numbers, 1+s.Settings.Replicas) {
			if !yield(ring.Slot(entry[0]), entry[1:]) {
				return
			}
		}
	}
}

// HasHomes reports whether any slot is an exception.
func (s *State) HasHomes() bool { return len(s.parts.Placement.Homes) > 0 }

// setHomes replaces the homes, unless it gets nil.
func (p *placement) setHomes(t *txn, homes *Homes) *api.Problem {
	if homes == nil {
		return nil
	}
	if p.Homes, t.state.planIndex = *homes, t.state.Index; len(*homes) == 0 {
		p.Homes = nil // as in a snapshot
	}
	return p.checkHomes(&t.state)
}

func (p *placement) checkHomes(s *State) *api.Problem {
	if len(p.Homes)%(2+2*s.Settings.Replicas) != 0 || s.HasHomes() && !s.HandsOver() && !s.Lends() {
		return api.NewProblem(api.CodeInvalid, "the homes of slots do not fit the settings").InField("homes")
	}
	for slot := range s.Homes() {
		if int(slot) >= s.SlotCount() {
			return api.NewProblem(api.CodeInvalid, "slot %d has a home, and does not exist", slot).InField("homes")
		}
	}
	return nil
}

// Pin is a key that is pinned to a node. The node need not be registered: one that registers under its ID gets the slot.
type Pin struct {
	api.Pin
	Slot   ring.Slot    `json:"slot"`
	Change api.ChangeID `json:"change"` // that has pinned it
}

// Pins returns the pins, sorted by key. The caller does not change them.
func (s *State) Pins() []Pin { return s.parts.Placement.Pins }

// IsPinned reports whether a key is.
func (s *State) IsPinned(key []byte) bool {
	_, found := s.parts.Placement.find(api.EncodeKey(key))
	return found
}

func (p *placement) find(key string) (int, bool) {
	return slices.BinarySearchFunc(p.Pins, key, func(pin Pin, key string) int { return strings.Compare(pin.Key, key) })
}

// removePins removes the pins that match, and returns their number.
func (p *placement) removePins(t *txn, matches func(Pin) bool) int {
	before := p.Pins
	if !slices.ContainsFunc(before, matches) {
		return 0
	}
	pins := slices.DeleteFunc(slices.Clone(before), matches)
	if p.Pins, t.state.planIndex = pins, t.state.Index; len(pins) == 0 {
		p.Pins = nil // as in a snapshot
	}
	return len(before) - len(pins)
}

// pin adds or replaces a pin, on behalf of the next change. Its key is in the form of api.EncodeKey.
func (p *placement) pin(t *txn, asked api.Pin) *api.Problem {
	if problem := t.state.CheckTarget(asked.Node); problem != nil {
		return problem
	}
	key, err := api.DecodeKey(asked.Key)
	hasher, hashErr := ring.NewHasher(t.state.Settings)
	if err != nil || hashErr != nil {
		return api.NewProblem(api.CodeBadKey, "cannot find the slot of key %s", api.Truncate(asked.Key))
	}
	added := Pin{Pin: asked, Slot: ring.Bits(t.state.Settings.SlotBits).SlotOf(hasher.Hash(key)), Change: t.state.changes.lastID + 1}
	for _, other := range p.Pins {
		if other.Slot == added.Slot && other.Node != added.Node && other.Key != added.Key {
			return api.NewProblem(api.CodeConflict, "key %s is in the same slot, %d, and is pinned to %s", other.Key, other.Slot, other.Node).
				WithNext("a slot cannot be split: unpin that key, or pin both to one node")
		}
	}
	next := *p
	if at, found := next.find(asked.Key); found {
		next.Pins = slices.Replace(slices.Clone(next.Pins), at, at+1, added)
	} else {
		next.Pins = slices.Insert(slices.Clone(next.Pins), at, added)
	}
	if len(next.Pins) > api.PinsMax {
		return api.NewProblem(api.CodeConflict, "at most %d keys can be pinned", api.PinsMax).WithNext("stead keys unpin KEY")
	}
	kept := next.kept()
	isShared := func(node *Node) bool { return !node.Draining && !kept[node.Registration.ID] }
	if asked.Alone && !slices.ContainsFunc(t.state.Nodes(), isShared) {
		return api.NewProblem(api.CodeNoNodes, "no node would be left for the other keys").WithNext("add a node")
	}
	*p, t.state.planIndex = next, t.state.Index
	return nil
}

// KeptNodes returns the nodes that are kept for pinned keys.
func (s *State) KeptNodes() map[api.NodeID]bool { return s.parts.Placement.kept() }

func (p *placement) kept() map[api.NodeID]bool {
	kept := make(map[api.NodeID]bool)
	for _, pin := range p.Pins {
		if pin.Alone {
			kept[pin.Node] = true
		}
	}
	return kept
}

// CheckTarget refuses a node to which an operator cannot move or pin a slot.
func (s *State) CheckTarget(id api.NodeID) *api.Problem {
	node, problem := s.nodes.require(id)
	switch {
	case !s.HandsOver() && !s.Lends():
		return api.NewProblem(api.CodeUnsupported, "in mode %s, this needs level %d; the cluster is at level %d", s.Settings.State, api.CacheLevel, s.Level).
			WithNext("once every member runs this version: stead cluster set level=%d", api.CacheLevel)
	case problem != nil:
		return problem
	case node.Status == api.NodeDown:
		return api.NewProblem(api.CodeConflict, "node %s is down", id).WithNext("start it")
	case node.Unchecked:
		return api.NewProblem(api.CodeConflict, "node %s has not passed its health check yet", id).WithNext("stead nodes wait %s", id)
	case node.Draining:
		return api.NewProblem(api.CodeConflict, "node %s is draining", id).WithNext("stead nodes undrain %s", id)
	}
	return nil
}
