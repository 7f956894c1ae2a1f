package keychange

import (
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/slotclient"
)

// Paths at which a sidecar with a program for each key creates one in two steps. Each takes a POST.
const (
	ReservePath        = api.NodeKeysPath + "reserve"         // a Reserve; the response is a Reserved
	CreateReservedPath = api.NodeKeysPath + "create-reserved" // a CreateReserved; the response is empty
)

// Reserve asks the node of a key which life the key has. The node first ends the key's reservation, and waits for a creation that has begun.
// So a life that was reserved earlier, and that the response does not name, never begins.
type Reserve struct {
	Key string `json:"key"` // encoded as in Stead-Key
	// Settings are those of a new reservation, which the node makes unless the key exists. Without them, it makes none.
	Settings *api.KeySettingsChange `json:"settings,omitempty"`
}

// Reserved is the response to a Reserve.
type Reserved struct {
	Exists bool     `json:"exists,omitempty"`
	Life   api.Life `json:"life,omitempty"` // of the key if it exists, and otherwise of the new reservation
}

// CreateReserved asks the node of a key to create it as it was reserved. The error has the code conflict if the reservation has ended.
type CreateReserved struct {
	Key  string   `json:"key"` // encoded as in Stead-Key
	Life api.Life `json:"life"`
	// Restrictions is the revision that has the key's limits. The node creates the key only when it has that revision.
	Restrictions uint64 `json:"restrictions,omitempty"`
}

// ReserveKey sends a Reserve, and repeats it while the key's slot moves or fails over. Errors are *api.Problem.
func ReserveKey(ctx context.Context, nodes *slotclient.Client, key []byte, settings *api.KeySettingsChange) (Reserved, error) {
	var reserved Reserved
	request := slotclient.Request{Method: http.MethodPost, Target: ReservePath, Body: Reserve{Key: api.EncodeKey(key), Settings: settings}}
	if err := nodes.CallSlot(ctx, nodes.View().Slot(key), request, &reserved); err != nil {
		return Reserved{}, ProblemOf(err)
	}
	return reserved, nil
}

// CreateReservedKey sends a CreateReserved once. After any error the key may exist, and only ReserveKey can tell. The error wraps
// slotclient.ErrAgain if another reservation may succeed.
func CreateReservedKey(ctx context.Context, nodes *slotclient.Client, key []byte, life api.Life, restrictions uint64) error {
	view := nodes.View()
	node, isHeld := view.Table.Node(view.Table.Primary(view.Slot(key)))
	if !isHeld {
		return slotclient.ErrAgain
	}
	asked := CreateReserved{Key: api.EncodeKey(key), Life: life, Restrictions: restrictions}
	return nodes.Call(ctx, node, slotclient.Request{Method: http.MethodPost, Target: CreateReservedPath, Body: asked}, nil)
}
