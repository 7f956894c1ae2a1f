package httpapi

import (
	"context"
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
)

const keyRemoveFilesPath = "/v1/keys/remove-files"

// removeFiles answers POST /v1/keys/remove-files.
func (g *keyProgramRoutes) removeFiles(w http.ResponseWriter, r *http.Request) error {
	var asked api.FileRemoval
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	key, problem := asked.Decode()
	if problem != nil {
		return problem
	}
	if err := g.checkRunsPrograms(); err != nil {
		return err
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, programChangeTimeout)
	defer cancel()
	remove := func() (api.FilesRemoved, error) { return keychange.RemoveFiles(ctx, nodes, key, asked) }
	if asked.DryRun {
		return respondWithProgress(w, r, func(func(api.KeyProgress)) (any, error) { return remove() })
	}
	entry, err := g.history.begin(w, r, g.owners.aim(r, key, &asked.Life), "keys rm", asked.Key)
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(func(api.KeyProgress)) (any, error) { return removeOnce(entry, asked.Key, remove) })
}

// removeOnce removes nothing for a repeated request. Its paths may be those of new files by now, or of the name's next owner.
func removeOnce(entry *keyEntry, key string, remove func() (api.FilesRemoved, error)) (removed api.FilesRemoved, err error) {
	switch {
	case entry.result != "":
		removed.Key = key
	case entry.isRepeated:
		err = keychange.UnknownRemoval("an earlier request had this Idempotency-Key, and a removal is never repeated")
	default:
		removed, err = remove()
	}
	result := fmt.Sprintf("removed %v with %d bytes", api.FileCount{Count: removed.Count}, removed.Bytes)
	if removed.KeptUntil.IsZero() {
		result += ", for good"
	}
	entry.end(result, err)
	removed.Change = entry.change
	return removed, err
}
