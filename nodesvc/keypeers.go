package nodesvc

import (
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc/alarms"
)

// CopyKey copies the state of a key to another one, whichever nodes serve them. The copy takes effect as a whole or not at all, and has no
// alarms. The service must be [Keyed], and the cluster at api.KeyOperationsLevel.
//
// Errors are *api.Problem: key_unknown if from has no state, and precondition_failed if to has some and replace is false. After
// outcome_unknown the copy may have been made; after any other error it was not. Do not call CopyKey while Update has locked to.
func (n *Node) CopyKey(ctx context.Context, from, to []byte, replace bool) error {
	nodes, err := n.keyPeers.current()
	if err != nil {
		return err
	}
	_, err = keychange.CopyKey(ctx, nodes, api.KeyCopy{From: api.EncodeKey(from), To: api.EncodeKey(to), Replace: replace}, false, nil)
	return err
}

// DeleteKey deletes the state and the alarms of a key, whichever node serves it. It waits for an alarm of the key that is being sent,
// unless ctx is that of the alarm's request. Conditions and errors are those of [Node.CopyKey]; key_unknown means that the key had nothing.
func (n *Node) DeleteKey(ctx context.Context, key []byte) error {
	nodes, err := n.keyPeers.current()
	if err != nil {
		return err
	}
	deleted, err := keychange.DeleteKey(ctx, nodes, keychange.Delete{Key: api.EncodeKey(key), IsByAlarm: alarms.IsSending(ctx, key)}, nil)
	if err == nil && !deleted.Found {
		return keychange.Unknown()
	}
	return err
}

// keyPeers sends requests below api.NodeKeysPath to the nodes of the cluster, including this one.
type keyPeers struct {
	slots  *nodeSlots
	client *slotclient.Client
}

func newKeyPeers(config Config, slots *nodeSlots) *keyPeers {
	p := &keyPeers{slots: slots}
	p.client = slotclient.New(slotclient.Config{
		Cluster: p, Scheme: config.Security.Scheme(), Actor: "node " + string(config.ID),
		Node: func(id api.NodeID) *http.Transport {
			return config.Security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(id)})
		},
	}, nil)
	return p
}

// Ring implements slotclient.Cluster.
func (p *keyPeers) Ring(context.Context) (*ring.View, error) { return p.slots.view(), nil }

// current returns the client with the newest ring.
func (p *keyPeers) current() (*slotclient.Client, error) {
	view := p.slots.view()
	if view == nil {
		return nil, noRing()
	}
	p.client.SetView(view)
	return p.client, nil
}
