package keychange

import (
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// Names of the paths below api.NodeKeysPath that stop a key's program. The response is an api.ProgramChanged.
const (
	RestartName   = "restart"   // POST an api.KeyRestart
	VariablesName = "variables" // POST an api.KeyVariables
)

// ChangeProgram posts a body to such a path of the key's node. Each of these changes can be made twice. An error is an *api.Problem.
func ChangeProgram(ctx context.Context, nodes *slotclient.Client, key []byte, name string, body any) error {
	isUnsure := false
	err := nodes.Retry(ctx, nodes.View().Slot(key), func(node ring.Node) error {
		request := slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + name, Body: body}
		err := nodes.Call(ctx, node, request, new(api.ProgramChanged))
		isLost := err != nil && api.CodeOf(err) == "" && !slotclient.IsUnsent(err)
		isUnsure = isUnsure || isLost || api.CodeOf(err) == api.CodeOutcomeUnknown
		return err
	})
	return finalError(err, isUnsure)
}
