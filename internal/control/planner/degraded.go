package planner

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

const (
	// warnAfter is how long a node must be down before its missing copies cause a warning. A restart is shorter.
	warnAfter = 30 * time.Second
	// missingNamesMax is how many nodes a summary names.
	missingNamesMax = 5
)

// Degraded describes the slots that are served with fewer copies than the settings require, nil if there are none.
// warn reports whether an operator must look at the slots: their nodes do not just restart.
// brokenFrom lists, for each node, the nodes that cannot connect to it.
func Degraded(state *fsm.State, times ReplaceTimes, brokenFrom map[api.NodeID][]api.NodeID, now time.Time) (found *api.Degraded, warn bool) {
	d := degradation{
		state: state, needed: state.Ring().CopiesNeeded(), now: now, times: times, available: countSchedulable(state), brokenFrom: brokenFrom,
		missing: make(map[ring.NodeIndex]int),
	}
	for number := range state.Slots.Count() {
		d.add(ring.Slot(number))
	}
	if d.slots == 0 {
		return nil, false
	}
	return d.describe(), d.needsWarning()
}

// degradation collects the degraded slots.
type degradation struct {
	state     *fsm.State
	now       time.Time
	times     ReplaceTimes
	needed    int // copies of each slot
	available int // nodes that may be given slots

	brokenFrom map[api.NodeID][]api.NodeID

	slots int
	left  [api.ReplicasMax]int // number of slots, by their number of copies
	// missing has the nodes that are down and should have a copy, with the lowest number of copies of these slots.
	missing map[ring.NodeIndex]int
	// spare: some slot that misses a copy could have it on a node that is available and has none yet.
	spare bool
	// networkFault says why the nodes of the first such slot cannot reach each other.
	networkFault string
}

func (d *degradation) add(number ring.Slot) {
	copies := d.state.Ring().CopiesUp(number)
	if copies == 0 || copies >= d.needed {
		return
	}
	d.slots++
	d.left[copies]++
	d.spare = d.spare || copies < d.available
	if d.networkFault == "" {
		d.networkFault = d.faultBetween(d.state.Slots.Wanted(number))
	}
	for _, index := range d.state.Slots.Wanted(number) {
		if node := d.state.Nodes.At(index); node != nil && node.Status == api.NodeDown {
			if fewest, known := d.missing[index]; !known || copies < fewest {
				d.missing[index] = copies
			}
		}
	}
}

// faultBetween names a node that is cut off, or a broken link between two of the nodes. It returns "" if there is neither.
func (d *degradation) faultBetween(indexes []ring.NodeIndex) string {
	var ids []api.NodeID
	for _, index := range indexes {
		node := d.state.Nodes.At(index)
		if node == nil || node.Status == api.NodeDown {
			continue
		}
		if node.CutOff != "" {
			return fmt.Sprintf("%s is cut off", node.Registration.ID)
		}
		ids = append(ids, node.Registration.ID)
	}
	for _, to := range ids {
		for _, from := range d.brokenFrom[to] {
			if slices.Contains(ids, from) {
				return fmt.Sprintf("%s cannot connect to %s", from, to)
			}
		}
	}
	return ""
}

// missingNodes returns the nodes that are down and should have a copy, by id.
func (d *degradation) missingNodes() []*ringstate.Node {
	return slices.DeleteFunc(d.state.Nodes.List(), func(node *ringstate.Node) bool { return d.missing[node.Index] == 0 })
}

func (d *degradation) needsWarning() bool {
	missing := d.missingNodes()
	if len(missing) == 0 {
		return d.blocked() != ""
	}
	return slices.ContainsFunc(missing, func(node *ringstate.Node) bool {
		return !node.Maintained(d.now) && d.now.Sub(time.UnixMilli(node.Since)) >= warnAfter
	})
}

// replaced returns when the first of the missing nodes is replaced, nil if none will be.
func (d *degradation) replaced() *time.Time {
	var first *time.Time
	for _, node := range d.missingNodes() {
		if node.Held || !d.spare {
			continue
		}
		after := d.times.Any
		if d.times.LastCopy > 0 && d.missing[node.Index] == 1 {
			after = min(after, d.times.LastCopy)
		}
		at := time.UnixMilli(max(node.Since+after.Milliseconds(), node.Maintenance)).UTC()
		if first == nil || at.Before(*first) {
			first = &at
		}
	}
	return first
}

// blocked returns why some slots cannot get all copies without an operator, "" if they can.
func (d *degradation) blocked() string {
	if d.available < d.state.Settings.Replicas {
		return fmt.Sprintf("only %s for %d replicas", d.countAvailable(), d.state.Settings.Replicas)
	}
	for _, node := range d.missingNodes() {
		if node.Held {
			return fmt.Sprintf("%s is held, because too many nodes went down at once", node.Registration.ID)
		}
	}
	return d.networkFault
}

// countAvailable returns a text such as "2 nodes are up".
func (d *degradation) countAvailable() string {
	text := fmt.Sprintf("%d nodes are up", d.available)
	if d.available == 1 {
		text = "1 node is up"
	}
	if slices.ContainsFunc(d.state.Nodes.List(), func(node *ringstate.Node) bool { return node.Draining && node.Status != api.NodeDown }) {
		text += " and not draining"
	}
	return text
}

func (d *degradation) describe() *api.Degraded {
	found := &api.Degraded{Slots: d.slots, Replaced: d.replaced(), Blocked: d.blocked()}
	for copies, slots := range d.left {
		if slots > 0 {
			found.Left = append(found.Left, api.CopiesLeft{Copies: copies, Slots: slots})
		}
	}
	parts := []string{d.countCopies(found.Left) + d.becauseOf(d.missingNodes())}
	if found.Replaced != nil {
		parts = append(parts, "other nodes copy these slots from "+found.Replaced.Format(time.RFC3339)+" on")
	}
	if found.Blocked != "" {
		parts = append(parts, "not all copies can be made: "+found.Blocked)
	}
	if len(parts) == 1 && len(d.missing) == 0 {
		parts = append(parts, "nodes are copying them")
	}
	found.Summary = strings.Join(parts, "; ")
	return found
}

// countCopies returns a text such as "12 slots have 1 copy, 3 slots have 2 copies, instead of 3".
func (d *degradation) countCopies(left []api.CopiesLeft) string {
	var parts []string
	for _, same := range left {
		slots, copies := "slots have", "copies"
		if same.Slots == 1 {
			slots = "slot has"
		}
		if same.Copies == 1 {
			copies = "copy"
		}
		parts = append(parts, fmt.Sprintf("%d %s %d %s", same.Slots, slots, same.Copies, copies))
	}
	return fmt.Sprintf("%s, instead of %d", strings.Join(parts, ", "), d.needed)
}

// becauseOf returns a text such as ", because n1 is down", or "" if no nodes are missing.
func (d *degradation) becauseOf(nodes []*ringstate.Node) string {
	if len(nodes) == 0 {
		return ""
	}
	is := "are"
	if len(nodes) == 1 {
		is = "is"
	}
	var names []string
	for _, node := range nodes[:min(len(nodes), missingNamesMax)] {
		names = append(names, string(node.Registration.ID))
	}
	if more := len(nodes) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf(", because %s %s down", strings.Join(names, ", "), is)
}
