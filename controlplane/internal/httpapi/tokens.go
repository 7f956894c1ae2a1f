package httpapi

import (
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/tokens"
)

// tokenRoutes create, list and revoke the tokens that the cluster keeps.
type tokenRoutes struct {
	replica  Replica
	commands *commandWriter
}

func (g *tokenRoutes) routes() []route {
	return []route{
		{"GET", "/v1/tokens", onLeaderOrStale, g.list},
		{"POST", "/v1/tokens", onLeader, g.create},
		{"POST", "/v1/tokens/revoke", onLeader, g.revoke},
	}
}

// list answers GET /v1/tokens.
func (g *tokenRoutes) list(w http.ResponseWriter, _ *http.Request) error {
	list := api.TokenList{Tokens: []api.ListedToken{}}
	for _, token := range g.replica.State().Tenants().Tokens().List {
		listed := api.ListedToken{Token: token.Token, Created: token.Created, CreatedBy: token.CreatedBy, IsExpired: token.HasExpired(time.Now())}
		list.Tokens = append(list.Tokens, listed)
	}
	return writeJSON(w, http.StatusOK, list)
}

// create answers POST /v1/tokens.
func (g *tokenRoutes) create(w http.ResponseWriter, r *http.Request) error {
	var command tenants.CreateToken
	if problem := decodeStrict(r, &command.TokenCreation); problem != nil {
		return problem
	}
	if problem := tokens.Validate(command.TokenCreation); problem != nil {
		return problem
	}
	return g.commands.proposeAndRespond(w, r, command)
}

// revoke answers POST /v1/tokens/revoke.
func (g *tokenRoutes) revoke(w http.ResponseWriter, r *http.Request) error {
	var command tenants.RevokeToken
	if problem := decodeStrict(r, &command.TokenRevocation); problem != nil {
		return problem
	}
	if problem := tokens.ValidateName(command.Name); problem != nil { // a secret in its place must not reach the log
		return problem
	}
	return g.commands.proposeAndRespond(w, r, command)
}
