package httpapi

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/nodeadvice"
)

// staticFields are the fields that make a node static, as a user types them.
const staticFields = `"lease":"none","check":{"http":"/"}`

const correctRequest = `correct the request; a whole one is {"id":"web1","address":"127.0.0.1:8000",` + staticFields + `}`

// refusalAdvice says what to do about a refused registration, if the problem itself does not.
var refusalAdvice = map[api.Code]string{
	api.CodeInvalid:         correctRequest,
	api.CodeTooLarge:        correctRequest,
	api.CodeAddressRefused:  "write the host and port that proxies dial, without https:// or a path, such as 127.0.0.1:8000",
	api.CodeForbidden:       "use an operator's certificate or token, or the node's own: stead pki issue node ID --host HOST",
	api.CodeWrongCluster:    "use the members of the node's own cluster; to join this one, start the node with an empty --data-dir",
	api.CodeServiceMismatch: "stead cluster show has what the node must match",
	api.CodeRingGeometry:    "leave out slot_bits, or start the node with an empty --data-dir; stead cluster show has the number of slots",
	api.CodeStaleBoot:       "stop the other process of this node; stead nodes shows its address",
	api.CodeNodeAlive:       "stop the other process of this node, and try again; stead nodes shows its address",
	api.CodeUnsupported:     "raise the cluster's level: stead doctor has the command",
	api.CodeKeyReused:       "send the request with another Idempotency-Key",
	api.CodeOverloaded:      "remove the nodes that are gone: stead nodes lists them",
}

// adviseRefused returns the problem of a registration with what to do next.
func adviseRefused(problem *api.Problem) *api.Problem {
	advised := *problem
	advised.Next = cmp.Or(problem.Next, refusalAdvice[problem.Code], "send the request again; if it keeps failing, stead doctor says why")
	return &advised
}

// adviseRegistered says why a node that has just registered cannot serve yet, and what to do next. It returns "" if there is nothing to do.
// before is the node as it was before the request, or nil.
func adviseRegistered(state *fsm.State, before, node *ringstate.Node, asked api.Registration) string {
	isByHand := nodeadvice.IsByHand(asked)
	switch {
	case state.HandsOver() && isByHand:
		return fmt.Sprintf("this node can serve only if it hands over state as Stead's own nodes do. If it cannot, run stead nodes remove %s. Then, %s",
			asked.ID, state.Admission().OwnServerAdvice())
	case state.HandsOver():
		return ""
	case !isByHand:
		return slotsNote(state, node)
	}
	notes := []string{addressNote(before, asked), livenessNote(asked), slotsNote(state, node)}
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}

// ignoredNote names what a registration has given, and the node does not have. Only the first registration sets the weight and the zone,
// because an operator may have changed them. One that repeats the nonce of a running process sets nothing.
func ignoredNote(has, given api.Registration) (note string) {
	if given.Weight != 0 && given.Weight != has.Weight {
		note = fmt.Sprintf("its weight stays %d: stead nodes weight %s %d changes it", has.Weight, has.ID, given.Weight)
	}
	if given.Zone != "" && given.Zone != has.Zone {
		note = joinNotes(note, fmt.Sprintf("its zone stays %q: stead ring plan --add %s:zone=%s --apply changes it", has.Zone, has.ID, given.Zone))
	}
	full := given.WithDefaults()
	differs := map[string]bool{
		"public_address": full.PublicAddress != has.PublicAddress, "lease": full.Lease != has.Lease, "ttl": full.TTL != has.TTL,
		"check": !reflect.DeepEqual(full.Check, has.Check), "meta": !maps.Equal(full.Meta, has.Meta),
		"on_down": given.OnDown != "" && given.OnDown != has.OnDown && cmp.Or(has.State, api.StateNone) == api.StateNone,
	}
	maps.DeleteFunc(differs, func(_ string, isIgnored bool) bool { return !isIgnored })
	if len(differs) > 0 && given.Nonce != "" {
		fields := strings.Join(slices.Sorted(maps.Keys(differs)), ", ")
		note = joinNotes(note, fmt.Sprintf("ignored %s, because the nonce repeats an earlier registration: send another one", fields))
	}
	return note
}

// addressNote is for a user who wanted to add a server, but has repeated the id of one that is up.
func addressNote(before *ringstate.Node, asked api.Registration) string {
	if before == nil || before.Status != api.NodeUp || before.Registration.Address == asked.Address {
		return ""
	}
	return fmt.Sprintf("%s was up at %s, which now gets no requests: to have both servers, register %[1]s there again, and this one with another id",
		asked.ID, before.Registration.Address)
}

// livenessNote says what a node has to do to stay up, or that nothing will notice its failure.
func livenessNote(asked api.Registration) string {
	switch {
	case asked.Lease == api.LeaseBeat:
		return fmt.Sprintf("it is down after %v without a beat: send POST /v1/nodes/%s/beat every %v, or register it again with %s",
			asked.TTL, asked.ID, beatEvery(asked), staticFields)
	case asked.Check == nil:
		return "it counts as up even if it does not run: to have it checked, register it again with " + staticFields
	}
	return ""
}

// slotsNote says how a node without slots gets some, in a cluster of state none.
func slotsNote(state *fsm.State, node *ringstate.Node) string {
	id, held := node.Registration.ID, state.Slots.Held()
	switch {
	case state.Ring().InRecovery() || held[node.Index] > 0:
		return ""
	case node.Draining:
		return fmt.Sprintf("it is drained: stead nodes undrain %s lets it have slots", id)
	case node.Status == api.NodeDown:
		return "it is down until its health check passes: stead nodes shows why that fails"
	case state.Settings.HasSessions():
		return "it gets its share of the new sessions while it is up"
	case keptSlots(state, held) == state.Slots.Count():
		return fmt.Sprintf("holds no slots yet: the other nodes keep theirs (on_down: wait); "+
			"after `stead nodes wait %s`, `stead ring rebalance` moves some, without their state", id)
	case node.Static():
		return "it gets its slots within seconds: stead nodes shows them, or why it has none"
	}
	return ""
}

// keptSlots counts the slots that their nodes keep when another node joins.
func keptSlots(state *fsm.State, held map[ring.NodeIndex]int) (kept int) {
	for index, slots := range held {
		if node := state.Nodes.At(index); node != nil && !node.ResetsOnDown() {
			kept += slots
		}
	}
	return kept
}
