package keychange

import (
	"context"
	"net/http"
	"net/url"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// Names of the paths below api.NodeKeysPath that stop a key's program. The response is an api.ProgramChanged.
const (
	RestartName   = "restart"   // POST an api.KeyRestart
	VariablesName = "variables" // POST an api.KeyVariables
)

// LifeParameter has the life for which such a change is meant, as in package lifecheck.
const LifeParameter = "life"

// ChangeProgram posts a body to such a path of the key's node. Each of these changes can be made twice. An error is an *api.Problem.
func ChangeProgram(ctx context.Context, nodes *slotclient.Client, key []byte, life api.Life, name string, body any) error {
	target := api.NodeKeysPath + name
	if life != "" {
		target += "?" + url.Values{LifeParameter: {string(life)}}.Encode()
	}
	isUnsure := false
	err := nodes.Retry(ctx, nodes.View().Slot(key), func(node ring.Node) error {
		request := slotclient.Request{Method: http.MethodPost, Target: target, Body: body}
		err := nodes.Call(ctx, node, request, new(api.ProgramChanged))
		isLost := err != nil && api.CodeOf(err) == "" && !slotclient.IsUnsent(err)
		isUnsure = isUnsure || isLost || api.CodeOf(err) == api.CodeOutcomeUnknown
		return err
	})
	return finalError(err, isUnsure)
}
