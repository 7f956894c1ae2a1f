package archiveexport

import (
	"context"
	"errors"
	"io/fs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// isOfOtherLife reports whether a key's state at a point, which has a life, is of another key than the one that has the name now. Without
// a cluster, now is the end of the archive. If that cannot be read, a deletion shows another life, as it does for keys without ids.
func (e *export) isOfOtherLife(ctx context.Context, r *archive.Reader, slot api.Slot, key []byte, at archive.Point, then api.Life) bool {
	if lifecheck.Crosses(then, e.Present) {
		return true
	}
	if e.At.IsZero() || then == "" || e.Present > api.LifeUnnamed {
		return false
	}
	current := e.sources.current()
	end, _, err := current.Latest(slot)
	isDeletedSince, mayBeReplaced := e.replacements(ctx, r, slot, key, at)
	if r != current {
		isDeletedLater, _ := e.replacements(ctx, current, slot, key, archive.Point{})
		isDeletedSince = isDeletedSince || isDeletedLater
	}
	isOnOneLine := r == current && end.Line == at.Line
	if isOnOneLine && !mayBeReplaced {
		return false
	}
	var now api.Life
	if err == nil {
		now, err = e.lifeAt(ctx, current, slot, key, end)
	}
	if err != nil {
		return isDeletedSince
	}
	return lifecheck.CrossesPast(then, now, isDeletedSince)
}

// replacements reports whether a key's state was deleted after a point, and whether it was deleted or restored.
func (e *export) replacements(ctx context.Context, r *archive.Reader, slot api.Slot, key []byte, at archive.Point) (isDeleted, isReplaced bool) {
	restores := e.ArchiveKey.ForRestores(e.view.Settings)
	for change, err := range r.Changes(ctx, slot, key) {
		if err != nil {
			return isDeleted, true
		}
		if change.Part != archive.State || !at.Before(change.After) {
			continue
		}
		isDeleted = isDeleted || change.Deletes
		for _, request := range change.Requests {
			isReplaced = isReplaced || restores.IsRestoreID(key, request)
		}
	}
	return isDeleted, isDeleted || isReplaced
}

// lifeAt returns "" if the key has no state at the point.
func (e *export) lifeAt(ctx context.Context, r *archive.Reader, slot api.Slot, key []byte, at archive.Point) (life api.Life, err error) {
	state, err := r.Open(ctx, slot, key, archive.State, at)
	if err != nil || state.IsEmpty() {
		return "", err
	}
	err = e.pool.Load(ctx, state, func(service replay.Service) (err error) {
		life, err = lifeIn(service, slot, key, r.Catalog().Cluster.Kind.RunsPrograms())
		return err
	})
	return life, err
}

// lifeIn returns the life of a key in a scratch instance, or "" if it has no state.
func lifeIn(service replay.Service, slot api.Slot, key []byte, hasSettings bool) (api.Life, error) {
	store, isStore := service.(*keystate.Store)
	if !isStore {
		return api.LifeUnnamed, nil
	}
	if _, err := store.Key(slot, key); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil || !hasSettings {
		return api.LifeUnnamed, err
	}
	value, err := store.Value(slot, key)
	if errors.Is(err, fs.ErrNotExist) {
		return api.LifeUnnamed, nil
	}
	settings, _ := keysettings.Decode(key, value) // malformed ones have no id
	return settings.LifeID(), err
}
