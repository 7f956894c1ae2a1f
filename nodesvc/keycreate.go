package nodesvc

import (
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// CreateKey has the node that serves a key call its Config.CreateKey. Errors are *api.Problem: precondition_failed if the key exists, and
// outcome_unknown if it may have been created.
func (n *Node) CreateKey(ctx context.Context, key []byte) error {
	if n.config.CreateKey == nil {
		return errNoCreation
	}
	nodes, err := n.keyPeers.current()
	if err != nil {
		return err
	}
	request := slotclient.Request{Method: http.MethodPost, Target: slotclient.KeyTarget(api.NodeKeysPath+"create", key)}
	err = nodes.Retry(ctx, nodes.View().Slot(key), func(node ring.Node) error {
		err := nodes.Call(ctx, node, request, nil)
		if mayHaveArrived(err) { // another attempt could not tell its own key from one that was there
			return api.NewProblem(api.CodeOutcomeUnknown, "the key may have been created: %v", err)
		}
		return err
	})
	if err != nil && api.CodeOf(err) == "" {
		return api.NewProblem(api.CodeOwnerDown, "%v", err)
	}
	return err
}

var errNoCreation = api.NewProblem(api.CodeUnsupported, "keys of this service exist from their first write on").
	WithNext("send a request to the key, or copy a template to it")

// mayHaveArrived reports whether a request that has failed may have had an effect.
func mayHaveArrived(err error) bool {
	return err != nil && api.CodeOf(err) == "" && !slotclient.IsUnsent(err) || api.CodeOf(err) == api.CodeOutcomeUnknown
}

// keyCreation is Config.CreateKey.
type keyCreation func(ctx context.Context, key []byte) error

func (create keyCreation) routes() []keyRoute {
	return []keyRoute{{method: http.MethodPost, name: "create", forNodes: true, serve: create.serve}}
}

func (create keyCreation) serve(w http.ResponseWriter, r *http.Request) error {
	key, problem := api.LookupKey(r.URL.Query())
	switch {
	case problem != nil:
		return problem
	case create == nil:
		return errNoCreation
	}
	if err := create(r.Context(), key); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
