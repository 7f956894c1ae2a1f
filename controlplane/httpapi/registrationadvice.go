package httpapi

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/internal/nodeadvice"
)

// staticFields are the fields that make a node static, as a user types them.
const staticFields = `"lease":"none","check":{"http":"/"}`

const correctRequest = `correct the request; a whole one is {"id":"web1","address":"127.0.0.1:8000",` + staticFields + `}`

// refusalAdvice says what to do about a refused registration, if the problem itself does not.
var refusalAdvice = map[api.Code]string{
	api.CodeInvalid:         correctRequest,
	api.CodeTooLarge:        correctRequest,
	api.CodeAddressRefused:  "write the host and port that proxies dial, without http:// or a path, such as 127.0.0.1:8000",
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
func adviseRegistered(state *fsm.State, node *fsm.Node, asked api.Registration) string {
	isByHand := nodeadvice.IsByHand(asked)
	if state.HandsOver() {
		if !isByHand {
			return ""
		}
		return fmt.Sprintf("this node can serve only if it hands over state as Stead's own nodes do. If it cannot, run stead nodes remove %s. Then, %s",
			asked.ID, state.OwnServerAdvice())
	}
	var notes []string
	if isByHand && asked.Lease == api.LeaseBeat {
		notes = append(notes, fmt.Sprintf("it is down after %v without a beat: send POST /v1/nodes/%s/beat every %v, or register it again with %s",
			asked.TTL, asked.ID, beatEvery(asked), staticFields))
	}
	switch held := state.SlotsHeld(); {
	case state.InRecovery() || held[node.Index] > 0:
	case node.Draining:
		notes = append(notes, fmt.Sprintf("it is drained, and gets no slots before: stead nodes undrain %s", asked.ID))
	case keptSlots(state, held) == state.SlotCount():
		notes = append(notes, "holds no slots yet: the other nodes keep theirs (on_down: wait); `stead ring rebalance` moves some, without their state")
	case asked.Lease == api.LeaseNone:
		notes = append(notes, "it gets its slots within seconds: stead nodes shows them, or why it has none")
	}
	return strings.Join(notes, "; ")
}

// keptSlots counts the slots that their nodes keep when another node joins.
func keptSlots(state *fsm.State, held map[ring.NodeIndex]int) (kept int) {
	for index, slots := range held {
		if node := state.NodeAt(index); node != nil && !node.ResetsOnDown() {
			kept += slots
		}
	}
	return kept
}
