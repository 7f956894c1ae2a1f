package httpapi

import (
	"context"
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/nodeadvice"
	"github.com/stead-io/stead/internal/reach"
	"github.com/stead-io/stead/internal/slotclient"
)

// keyNodes sends the requests of operators about keys on to the nodes, which have the keys.
type keyNodes struct {
	replica Replica
	client  *slotclient.Client
}

func newKeyNodes(replica Replica, security transport.Security, monitor *reach.Monitor) *keyNodes {
	n := &keyNodes{replica: replica}
	n.client = slotclient.New(slotclient.Config{
		Cluster: n, Scheme: security.Scheme(), Actor: "system", Monitor: monitor,
		Node: func(id api.NodeID) *http.Transport {
			return security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(id)})
		},
	}, nil)
	return n
}

// Ring implements slotclient.Cluster.
func (n *keyNodes) Ring(context.Context) (*ring.View, error) {
	state := n.replica.State()
	return ring.NewView(state.Settings, state.Ring().Table())
}

// forRequest returns the client with the current ring, and a context in which it names the request's actor.
func (n *keyNodes) forRequest(r *http.Request) (context.Context, *slotclient.Client, error) {
	if problem := checkNodesKnowKeys(n.replica.State()); problem != nil {
		return nil, nil, problem
	}
	view, err := n.Ring(r.Context())
	if err != nil {
		return nil, nil, err
	}
	n.client.SetView(view)
	return slotclient.WithActor(r.Context(), actor(r)), n.client, nil
}

const insteadOfKeys = "stead ring locate KEY names a key's node, and stead top the busiest keys"

// checkNodesKnowKeys refuses a cluster of unchanged servers. Such a server would take a request about a key for one of a client.
func checkNodesKnowKeys(state *fsm.State) *api.Problem {
	if state.HandsOver() {
		return nil
	}
	nodes, isOfStead := state.Nodes.List(), func(node *ringstate.Node) bool { return !nodeadvice.IsByHand(node.Registration) }
	if len(nodes) == 0 || slices.ContainsFunc(nodes, isOfStead) {
		return nil
	}
	return api.NewProblem(api.CodeUnsupported, "the nodes of this cluster are unchanged servers, which take no orders about keys and tell nothing about them").
		WithNext(insteadOfKeys)
}
