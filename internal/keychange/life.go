package keychange

import (
	"context"
	"errors"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/slotclient"
)

var errNoPrimary = errors.New("no node serves the key's slot")

// Life is the response at LifeName.
type Life struct {
	Life api.Life `json:"life,omitempty"` // empty: no key has the name
}

// LifeOf asks a key's primary once which life the key has. That neither starts nor stops its program.
func LifeOf(ctx context.Context, nodes *slotclient.Client, key []byte) (api.Life, error) {
	view := nodes.View()
	primary, isServed := view.Table.Node(view.Table.Primary(view.Slot(key)))
	if !isServed {
		return "", errNoPrimary
	}
	var found Life
	err := nodes.Call(ctx, primary, lifeRequest(key), &found)
	return found.Life, err
}

// AwaitLife is LifeOf with further attempts, as while the key's slot moves. Errors are *api.Problem.
func AwaitLife(ctx context.Context, nodes *slotclient.Client, key []byte) (api.Life, error) {
	var found Life
	if err := nodes.CallSlot(ctx, nodes.View().Slot(key), lifeRequest(key), &found); err != nil {
		return "", ProblemOf(err)
	}
	return found.Life, nil
}

func lifeRequest(key []byte) slotclient.Request {
	return slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(api.NodeKeysPath+LifeName, key)}
}
