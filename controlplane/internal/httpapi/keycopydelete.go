package httpapi

import (
	"context"
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/slotclient"
)

// Paths whose requests take as long as a node needs.
const (
	keyCopyPath   = "/v1/keys/copy"
	keyDeletePath = "/v1/keys/delete"
)

// Results in the history. A repeated request reads its response from them.
const (
	copiedResult  = "copied %d bytes"
	deletedResult = "deleted, with alarms: %d"
)

// keyChangeRoutes copy and delete keys.
type keyChangeRoutes struct {
	nodes   *keyNodes
	lives   *lifeRoutes
	owners  keyOwners
	history keyHistory
}

func (g *keyChangeRoutes) routes() []route {
	return []route{
		{"POST", keyCopyPath, onLeader, g.copyKey},
		{"POST", keyDeletePath, onLeader, g.deleteKey},
	}
}

// copyKey answers POST /v1/keys/copy.
func (g *keyChangeRoutes) copyKey(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyCopy
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	from, _, problem := asked.Keys()
	if problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	cause := "keys copy"
	if asked.Replace {
		cause += " --replace"
	}
	if asked.Force {
		cause += " --force"
	}
	aim := g.owners.aim(r, from, nil) // a repetition never overwrites a target that has changed
	entry, err := g.history.begin(w, r, aim, cause, asked.From, asked.To)
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(progress func(api.KeyProgress)) (any, error) {
		response := api.KeyCopied{From: asked.From, To: asked.To, Change: entry.change}
		if entry.result != "" {
			_, err := fmt.Sscanf(entry.result, copiedResult, &response.Bytes)
			return response, err
		}
		var copied api.KeyCopied
		life, err := aim.confirm(ctx, nodes)
		if err == nil {
			copied, err = keychange.CopyKey(ctx, nodes, keychange.Copy{KeyCopy: asked, Life: life}, entry.isRepeated, progress)
		} else if entry.isRepeated && api.CodeOf(err) != api.CodeOtherLife {
			err = api.NewProblem(api.CodeOutcomeUnknown, "an attempt may have succeeded, and the last one has failed: %v", err)
		}
		entry.end(fmt.Sprintf(copiedResult, copied.Bytes), err)
		response.Bytes = copied.Bytes
		return response, err
	})
}

// deleteKey answers POST /v1/keys/delete.
func (g *keyChangeRoutes) deleteKey(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyDelete
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	key, problem := asked.Decode()
	if problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	aim := g.owners.aim(r, key, asked.Life)
	entry, err := g.history.begin(w, r, aim, "keys delete", api.EncodeKey(key))
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(progress func(api.KeyProgress)) (any, error) {
		response := api.KeyDeleted{Key: asked.Key, Result: "deleted", Change: entry.change}
		if entry.result != "" {
			_, err := fmt.Sscanf(entry.result, deletedResult, &response.Alarms)
			return response, err
		}
		deleted, err := aim.deleteKey(ctx, nodes, keychange.Delete{Key: asked.Key}, progress)
		if err == nil {
			err = g.endLife(r, aim, deleted)
		}
		entry.end(fmt.Sprintf(deletedResult, deleted.Alarms), err)
		response.Alarms = deleted.Alarms
		return response, err
	})
}

// endLife completes a deletion in the control plane. A named life that has ended before takes nothing that may be for the next owner.
func (g *keyChangeRoutes) endLife(r *http.Request, aim *keyAim, deleted keychange.Deleted) error {
	isUnnamedRepetition := aim.named == "" && aim.isRepeated
	switch {
	case deleted.Found || isUnnamedRepetition || g.lives.hasLeftovers(aim.key, aim.named):
		return g.lives.change(r, aim.key, tenants.ChangeLife{Ended: deleted.Life})
	case aim.mayHaveDeleted():
		return nil
	default:
		return keychange.Unknown()
	}
}

// deleteKey has the key's node delete it, unless another key has its name.
func (a *keyAim) deleteKey(ctx context.Context, nodes *slotclient.Client, asked keychange.Delete, progress func(api.KeyProgress)) (keychange.Deleted, error) {
	life, err := a.confirm(ctx, nodes)
	if err != nil {
		return keychange.Deleted{}, err
	}
	asked.Life = life
	return keychange.DeleteKey(ctx, nodes, asked, progress)
}
