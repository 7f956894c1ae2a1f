package httpapi

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/slotclient"
)

// Paths whose requests wait until a key's program has stopped.
const (
	keyRestartPath   = "/v1/keys/restart"
	keyVariablesPath = "/v1/keys/variables"
)

// programChangeTimeout is how long a member waits for that.
const programChangeTimeout = 5 * time.Minute

// keyProgramRoutes restart the programs of keys, change their variables, and remove their files.
type keyProgramRoutes struct {
	replica Replica
	nodes   *keyNodes
	owners  keyOwners
	history keyHistory
}

func (g *keyProgramRoutes) routes() []route {
	return []route{
		{"POST", keyRestartPath, onLeader, g.restart},
		{"POST", keyVariablesPath, onLeader, g.setVariables},
		{"POST", keyRemoveFilesPath, onLeader, g.removeFiles},
	}
}

// programChange is a request for a key's node, and what the history and the response say about it.
type programChange struct {
	key           []byte
	name          string // of the node's path
	body          any
	cause, result string // all readers see them, so they have no variable
	warnings      []string
}

// restart answers POST /v1/keys/restart.
func (g *keyProgramRoutes) restart(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyRestart
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	key, problem := asked.Decode()
	if problem != nil {
		return problem
	}
	return g.apply(w, r, programChange{key: key, name: keychange.RestartName, body: asked, cause: "keys restart", result: "restarted"})
}

// setVariables answers POST /v1/keys/variables.
func (g *keyProgramRoutes) setVariables(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyVariables
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	key, problem := asked.Decode()
	if problem != nil {
		return problem
	}
	change := programChange{key: key, name: keychange.VariablesName, body: asked, cause: "keys set", result: "variables changed"}
	variables, _ := asked.Apply(nil) // the node refuses too many
	for _, override := range releasecall.Overrides(variables) {
		change.warnings = append(change.warnings, override.Warning)
	}
	return g.apply(w, r, change)
}

// nodesFor returns a client for the nodes, and a context that ends after programChangeTimeout.
func (g *keyProgramRoutes) nodesFor(r *http.Request) (context.Context, context.CancelFunc, *slotclient.Client, error) {
	if !slices.ContainsFunc(g.replica.State().Nodes.Kinds(), api.Kind.RunsPrograms) {
		return nil, nil, nil, api.NewProblem(api.CodeUnsupported, "no node runs a program for each key").WithNext("start the sidecars with --per-key")
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, programChangeTimeout)
	return ctx, cancel, nodes, nil
}

func (g *keyProgramRoutes) apply(w http.ResponseWriter, r *http.Request, change programChange) error {
	ctx, cancel, nodes, err := g.nodesFor(r)
	if err != nil {
		return err
	}
	defer cancel()
	encoded := api.EncodeKey(change.key)
	aim := g.owners.aim(r, change.key, nil)
	entry, err := g.history.begin(w, r, aim, change.cause, encoded)
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(func(api.KeyProgress)) (any, error) {
		response := api.ProgramChanged{Key: encoded, Change: entry.change, Warnings: change.warnings}
		if entry.result != "" {
			return response, nil
		}
		life, err := aim.confirm(ctx, nodes)
		if err == nil {
			err = keychange.ChangeProgram(ctx, nodes, change.key, life, change.name, change.body)
		}
		entry.end(change.result, err)
		return response, err
	})
}
