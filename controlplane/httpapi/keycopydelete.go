package httpapi

import (
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/internal/keychange"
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
	if _, _, problem := asked.Keys(); problem != nil {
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
	entry, err := g.history.begin(w, r, cause, asked.From, asked.To)
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(progress func(api.KeyProgress)) (any, error) {
		response := api.KeyCopied{From: asked.From, To: asked.To, Change: entry.change}
		if entry.result != "" {
			_, err := fmt.Sscanf(entry.result, copiedResult, &response.Bytes)
			return response, err
		}
		copied, err := keychange.CopyKey(ctx, nodes, asked, entry.isRepeated, progress)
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
	entry, err := g.history.begin(w, r, "keys delete", asked.Key)
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(progress func(api.KeyProgress)) (any, error) {
		response := api.KeyDeleted{Key: asked.Key, Result: "deleted", Change: entry.change}
		if entry.result != "" {
			_, err := fmt.Sscanf(entry.result, deletedResult, &response.Alarms)
			return response, err
		}
		deleted, err := keychange.DeleteKey(ctx, nodes, keychange.Delete{Key: asked.Key}, progress)
		if err == nil && !deleted.Found && !entry.isRepeated && !g.lives.hasLeftovers(key) {
			err = keychange.Unknown()
		}
		if err == nil {
			err = g.lives.change(r, key, fsm.ChangeLife{LifeChange: api.LifeChange{Ended: deleted.Life}})
		}
		entry.end(fmt.Sprintf(deletedResult, deleted.Alarms), err)
		response.Alarms = deleted.Alarms
		return response, err
	})
}
