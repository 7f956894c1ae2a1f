package keyops

import (
	"context"
	"net/http"
	"net/url"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

const createName = "create"

type programKey struct{}

// WithProgram has Create pass the name of the new key's program on to Config.CreateKey, which reads it with ProgramOf.
func WithProgram(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, programKey{}, name)
}

// ProgramOf returns the name of WithProgram, or "".
func ProgramOf(ctx context.Context) string {
	name, _ := ctx.Value(programKey{}).(string)
	return name
}

// Create has the node that serves a key call its Config.CreateKey. Errors are *api.Problem: precondition_failed if the key exists,
// and outcome_unknown if it may have been created.
func (o *Operations) Create(ctx context.Context, key []byte) error {
	if o.CreateKey == nil {
		return errNoCreation
	}
	nodes, err := o.nodes()
	if err != nil {
		return err
	}
	request := slotclient.Request{Method: http.MethodPost, Target: slotclient.KeyTarget(api.NodeKeysPath+createName, key)}
	if name := ProgramOf(ctx); name != "" {
		request.Target += "&program=" + url.QueryEscape(name)
	}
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

func (o *Operations) serveCreate(w http.ResponseWriter, r *http.Request) error {
	key, problem := api.LookupKey(r.URL.Query())
	switch {
	case problem != nil:
		return problem
	case o.CreateKey == nil:
		return errNoCreation
	}
	if err := o.CreateKey(WithProgram(r.Context(), r.URL.Query().Get("program")), key); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
