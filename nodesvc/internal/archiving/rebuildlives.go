package archiving

import (
	"context"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// A rebuild to an earlier moment has the hosts and limits of the archive's end. They are those of each key's last life.

// followLife calls install, which gives a key its image of a point, or nil. If the key had another life at the archive's end, it ends that
// one before, and begins the one of the image afterwards.
func (f *slotFill) followLife(ctx context.Context, key []byte, at archive.Point, image *keyops.Spool, install func() error) error {
	keys := f.agent.Keys
	hasLives := keys.Settings != nil && f.agent.Service != nil
	if f.at.IsZero() || !hasLives || f.isAnnex(key) {
		return install()
	}
	then, err := keys.LifeIn(readerOf(image), key)
	if err != nil {
		return err
	}
	last := f.lastLife(ctx, key, at, then)
	if err := ctx.Err(); err != nil {
		return err
	}
	if last == then {
		return install()
	}
	installed, err := keys.LifeOf(f.agent.Service, f.result.Slot, key)
	isRepeated := installed != "" && installed == then // the key may have its own hosts back by now
	if err == nil && last != "" && !isRepeated {
		err = keys.ChangeLives(ctx, []api.LifeChange{{Key: api.EncodeKey(key), Ended: last}})
	}
	if err == nil {
		err = install()
	}
	if err != nil || then <= api.LifeUnnamed { // what the cluster remembers without an id may be another owner's
		return err
	}
	return keys.ChangeLives(ctx, []api.LifeChange{{Key: api.EncodeKey(key), Begun: then}})
}

// lastLife returns the life of a key at the archive's end, or "" if it had none. then is its life at a point. The archive's end may be
// unreadable, which can be the reason for the earlier moment. The life is then unknown if the key was replaced, and otherwise the same.
func (f *slotFill) lastLife(ctx context.Context, key []byte, at archive.Point, then api.Life) api.Life {
	end, _, err := f.reader.Latest(f.result.Slot)
	wasReplaced := f.wasReplaced(ctx, key, at)
	if then != "" && !wasReplaced && end.Line == at.Line {
		return then
	}
	var last api.Life
	if err == nil {
		last, err = f.lifeAt(ctx, key, end)
	}
	switch {
	case err == nil:
		return last
	case wasReplaced:
		return api.LifeUnknown
	}
	return then
}

// lifeAt returns "" if the key has no state at the point.
func (f *slotFill) lifeAt(ctx context.Context, key []byte, at archive.Point) (api.Life, error) {
	stream, err := f.reader.Open(ctx, f.result.Slot, key, archive.State, at)
	if err != nil || stream.IsEmpty() {
		return "", err
	}
	image := &keyops.Spool{Dir: f.agent.Dir}
	defer image.Discard()
	if exists, err := f.fold(ctx, stream, image); err != nil || !exists {
		return "", err
	}
	return f.agent.Keys.LifeIn(image.Reader(), key)
}

// wasReplaced reports whether the archive shows that a key was deleted or restored after a point.
func (f *slotFill) wasReplaced(ctx context.Context, key []byte, at archive.Point) bool {
	secret := f.agent.Buckets.key.Load()
	isRestore := func(request string) bool { return secret.IsRestoreID(key, request) }
	for change, err := range f.reader.Changes(ctx, f.result.Slot, key) {
		if err != nil {
			return false
		}
		isLater := change.Part == archive.State && at.Before(change.After)
		if isLater && (change.Deletes || slices.ContainsFunc(change.Requests, isRestore)) {
			return true
		}
	}
	return false
}
