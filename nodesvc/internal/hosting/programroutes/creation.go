package programroutes

import (
	"encoding/json"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/stateroutes"
)

// creationRoutes serve the leader of the control plane when it creates a key.
type creationRoutes struct {
	node         *node.Node
	reservations *perkey.Reservations
}

func (s Routes) addCreationRoutes(mux *http.ServeMux) {
	g := &creationRoutes{node: s.Responder.Node, reservations: perkey.NewReservations(s.Programs)}
	mux.Handle("POST "+keychange.ReservePath, s.Responder.Node.API.KeyHandler(g.reserve))
	mux.Handle("POST "+keychange.CreateReservedPath, s.Responder.Node.API.KeyHandler(g.create))
}

func (g *creationRoutes) reserve(w http.ResponseWriter, r *http.Request) error {
	var asked keychange.Reserve
	key, err := readForKey(w, r, &asked, &asked.Key)
	if err != nil {
		return err
	}
	reserved, err := g.reservations.Reserve(r.Context(), key, asked.Settings)
	if err == nil {
		stateroutes.WriteJSON(w, reserved)
	}
	return err
}

func (g *creationRoutes) create(w http.ResponseWriter, r *http.Request) error {
	var asked keychange.CreateReserved
	key, err := readForKey(w, r, &asked, &asked.Key)
	if err != nil {
		return err
	}
	if err := g.node.Membership.AwaitRestrictions(r.Context(), asked.Restrictions); err != nil {
		return err
	}
	if err := g.reservations.Create(r.Context(), key, asked.Life); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// readForKey decodes a request's body into asked, and returns the key that its field has.
func readForKey(w http.ResponseWriter, r *http.Request, asked any, field *string) ([]byte, error) {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, settingsRequestMax)).Decode(asked); err != nil {
		return nil, api.NewProblem(api.CodeInvalid, "the body is not a request in JSON: %v", err)
	}
	key, err := api.DecodeKey(*field)
	if err != nil {
		return nil, api.NewProblem(api.CodeInvalid, "it is %v", err).InField("key")
	}
	return key, nil
}
