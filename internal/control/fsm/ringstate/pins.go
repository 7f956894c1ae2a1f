package ringstate

import (
	"iter"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/sharedlist"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Placement has the exceptions to the even distribution of slots. They change together with the wanted replicas, in Want, ApplyPlan and Cancel.
type Placement struct {
	Homes Homes `json:"homes,omitempty"`
	Pins  []Pin `json:"pins,omitempty"` // sorted by key
}

func (p *Placement) check(s View) error {
	for i, pin := range p.Pins {
		if int(pin.Slot) >= s.Slots.Count() || i > 0 && p.Pins[i-1].Key >= pin.Key {
			return api.NewProblem(api.CodeInvalid, "the pin of slot %d is out of order, or the slot does not exist", pin.Slot)
		}
	}
	if problem := p.checkHomes(s); problem != nil {
		return problem
	}
	return nil
}

// NeedsArchiving reports whether a command has changed what a rebuild takes from a snapshot.
func (p *Placement) NeedsArchiving(before *Placement) bool {
	return !sharedlist.IsShared(before.Pins, p.Pins)
}

// Homes has a row for each slot that was balanced, moved or pinned: the replicas that it would have if only the number of slots
// counted. Plans distribute these rows, so that they neither undo an exception nor make up for it. Each slot has big-endian uint16s: its
// number, and R node indexes. An index may be of a node that is gone.
type Homes []byte

// Add returns the homes with that of a later slot.
func (h Homes) Add(slot ring.Slot, row []ring.NodeIndex) Homes {
	return append(h, wanttable.Pack(append([]ring.NodeIndex{ring.NodeIndex(slot)}, row...))...)
}

// Homes yields the slots that are exceptions, with their homes.
func (v View) Homes() iter.Seq2[ring.Slot, []ring.NodeIndex] {
	return func(yield func(ring.Slot, []ring.NodeIndex) bool) {
		numbers, _ := wanttable.Unpack(v.Placement.Homes, len(v.Placement.Homes)/2) // checkHomes has accepted them
		for entry := range slices.Chunk(numbers, 1+v.info.Settings.Replicas) {
			if !yield(ring.Slot(entry[0]), entry[1:]) {
				return
			}
		}
	}
}

// HasHomes reports whether any slot is an exception.
func (p *Placement) HasHomes() bool { return len(p.Homes) > 0 }

// setHomes replaces the homes, unless it gets nil.
func (p *Placement) setHomes(t *Txn, homes *Homes) *api.Problem {
	if homes == nil {
		return nil
	}
	if p.Homes, t.state.Slots.planIndex = *homes, t.info.Index; len(*homes) == 0 {
		p.Homes = nil // as in a snapshot
	}
	return p.checkHomes(t.state)
}

func (p *Placement) checkHomes(s View) *api.Problem {
	if len(p.Homes)%(2+2*s.info.Settings.Replicas) != 0 || s.Placement.HasHomes() && !s.info.HandsOver() && !s.info.Lends() {
		return api.NewProblem(api.CodeInvalid, "the homes of slots do not fit the settings").InField("homes")
	}
	for slot := range s.Homes() {
		if int(slot) >= s.Slots.Count() {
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

// IsPinned reports whether a key is.
func (p *Placement) IsPinned(key []byte) bool {
	_, found := p.find(api.EncodeKey(key))
	return found
}

func (p *Placement) find(key string) (int, bool) {
	return slices.BinarySearchFunc(p.Pins, key, func(pin Pin, key string) int { return strings.Compare(pin.Key, key) })
}

// PinOf returns the pin of an encoded key. It is zero if there is none.
func (p *Placement) PinOf(key string) api.Pin {
	if i, found := p.find(key); found {
		return p.Pins[i].Pin
	}
	return api.Pin{}
}

// Unpin removes the pin of an encoded key, and reports whether there was one. It leaves the slot where it is.
func (t *Txn) Unpin(key string) bool {
	return t.state.Placement.removePins(t, func(pin Pin) bool { return pin.Key == key }) > 0
}

// removePins removes the pins that match, and returns their number.
func (p *Placement) removePins(t *Txn, matches func(Pin) bool) int {
	before := p.Pins
	if !slices.ContainsFunc(before, matches) {
		return 0
	}
	pins := slices.DeleteFunc(slices.Clone(before), matches)
	if p.Pins, t.state.Slots.planIndex = pins, t.info.Index; len(pins) == 0 {
		p.Pins = nil // as in a snapshot
	}
	return len(before) - len(pins)
}

// pin adds or replaces a pin, on behalf of the next change. Its key is in the form of api.EncodeKey.
func (p *Placement) pin(t *Txn, asked api.Pin) *api.Problem {
	if problem := t.state.CheckTarget(asked.Node); problem != nil {
		return problem
	}
	key, err := api.DecodeKey(asked.Key)
	hasher, hashErr := ring.NewHasher(t.info.Settings)
	if err != nil || hashErr != nil {
		return api.NewProblem(api.CodeBadKey, "cannot find the slot of key %s", api.Truncate(asked.Key))
	}
	if problem := t.info.Settings.Groups.Check(key); problem != nil {
		return problem
	}
	added := Pin{Pin: asked, Slot: hasher.Slot(ring.Bits(t.info.Settings.SlotBits), key), Change: t.state.history.NewestChange() + 1}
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
	kept := next.KeptNodes()
	isShared := func(node *Node) bool { return !node.Draining && !kept[node.Registration.ID] }
	if asked.Alone && !slices.ContainsFunc(t.state.Nodes.List(), isShared) {
		return api.NewProblem(api.CodeNoNodes, "no node would be left for the other keys").WithNext("add a node")
	}
	*p, t.state.Slots.planIndex = next, t.info.Index
	return nil
}

// KeptNodes returns the nodes that are kept for pinned keys.
func (p *Placement) KeptNodes() map[api.NodeID]bool {
	kept := make(map[api.NodeID]bool)
	for _, pin := range p.Pins {
		if pin.Alone {
			kept[pin.Node] = true
		}
	}
	return kept
}

// CheckTarget refuses a node to which an operator cannot move or pin a slot.
func (v View) CheckTarget(id api.NodeID) *api.Problem {
	node, problem := v.Nodes.Require(id)
	switch {
	case !v.info.HandsOver() && !v.info.Lends():
		return api.NewProblem(api.CodeUnsupported, "in mode %s, this needs level %d; the cluster is at level %d",
			v.info.Settings.State, api.CacheLevel, v.info.Level).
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
