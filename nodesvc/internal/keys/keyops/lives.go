package keyops

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Settings are those of the keys of a sidecar with a program for each key. Each key has them as the value in its image.
type Settings interface {
	// Of returns zero settings for a key that has none.
	Of(slot api.Slot, key []byte) (keysettings.Settings, error)
	// Each calls do for the keys of a slot that have settings. do must not keep the key.
	Each(slot api.Slot, do func(key []byte, s keysettings.Settings)) error
	// NewLife returns the id for a key that is created now.
	NewLife() api.Life
	// AwaitRollback returns nil if the node knows of a rollback, and no further key of it can be upgraded to a release that is withdrawn.
	AwaitRollback(context.Context, api.Rollback) error

	// These are as in package keystate.
	ValueOfImage(image io.Reader) ([]byte, error)
	ViewKeyWith(slot api.Slot, key, value []byte) (replication.View, error)
	InstallEdited(slot api.Slot, key []byte, image io.Reader, edit func(value []byte) ([]byte, error)) iter.Seq2[[]byte, error]
}

// LifeOf returns the life of a key, or "" if it has no state.
func (o *Operations) LifeOf(service Service, slot api.Slot, key []byte) (api.Life, error) {
	if _, err := service.Key(slot, key); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil || o.Settings == nil {
		return api.LifeUnnamed, err
	}
	s, _ := o.Settings.Of(slot, key) // malformed settings must not keep the key from a deletion or a restore
	return s.LifeID(), nil
}

// serveLife responds with the life of a key, once the replicas have confirmed that this node serves it.
func (o *Operations) serveLife(w http.ResponseWriter, r *http.Request) error {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return problem
	}
	_, service, problem := o.Open()
	if problem != nil {
		return problem
	}
	var found keychange.Life
	holder := o.Node.View().Settings.Groups.Of(key) // a host can be listed for one of a group's keys, which has no life
	err := o.Node.Read(r.Context(), holder, func() (err error) {
		slot := o.Node.View().Slot(key)
		found.Life, err = o.LifeOf(service, slot, key)
		if found.Life == api.LifeUnnamed && err == nil && o.Settings != nil {
			_, err = o.Settings.Of(slot, key) // settings that cannot be read prove nothing
		}
		return err
	})
	if err == nil {
		endpoint.WriteJSON(w, found)
	}
	return err
}

// LifeIn returns the life in the image of a key, or "" if image is nil.
func (o *Operations) LifeIn(image io.Reader, key []byte) (api.Life, error) {
	if image == nil {
		return "", nil
	} else if o.Settings == nil {
		return api.LifeUnnamed, nil
	}
	value, err := o.Settings.ValueOfImage(image)
	s, _ := keysettings.Decode(key, value)
	return s.LifeID(), err
}

// InstallCopy is Service.Install for the image of another key. The key is locked.
func (o *Operations) InstallCopy(service Service, slot api.Slot, from, to []byte, image io.Reader) iter.Seq2[[]byte, error] {
	if o.Settings == nil {
		return service.Install(slot, to, image)
	}
	return o.Settings.InstallEdited(slot, to, image, func(value []byte) ([]byte, error) {
		source, err := keysettings.Decode(from, value)
		target, _ := o.Settings.Of(slot, to) // a copy replaces malformed ones
		life, lifeErr := o.LifeOf(service, slot, to)
		if life == "" {
			target.Life = o.Settings.NewLife()
		}
		if err = cmp.Or(err, lifeErr); err != nil || !source.Exist() && !target.Exist() && target.Life == "" {
			return nil, err
		}
		return source.CopiedTo(target, time.Now().UTC()).Encode(to), nil
	})
}

// Created ends the suspension that a deleted key has left to a new one with its name.
func (o *Operations) Created(ctx context.Context, key []byte) {
	if restriction, _ := o.Restrictions.Of(key); restriction.ByOperator {
		if err := o.ChangeLife(ctx, key, "", api.LifeCreated); err != nil {
			o.Logger.Warn("a new key may have the suspension of a deleted one", "key", string(key), "error", err)
		}
	}
}

type lifeCheckKey struct{}

// WithLifeCheck returns the context for a change that is meant for one life. check refuses a key with another one.
func WithLifeCheck(asked context.Context, check func() error) context.Context {
	return context.WithValue(asked, lifeCheckKey{}, check)
}

// CheckLife calls the function of WithLifeCheck, if there is one. A change calls it when nothing else can change the key.
func CheckLife(asked context.Context) error {
	if check, has := asked.Value(lifeCheckKey{}).(func() error); has {
		return check()
	}
	return nil
}

type lifeEndKey struct{}

// WithLifeEnd is for Config.AroundKeyChange. end removes what the service keeps of the key's life outside of its state.
func WithLifeEnd(held context.Context, end func(context.Context) error) context.Context {
	return context.WithValue(held, lifeEndKey{}, end)
}

// EndLife calls the function of WithLifeEnd, if there is one. A change calls it before it replaces a key by another life.
func EndLife(ctx context.Context) error {
	if end, has := ctx.Value(lifeEndKey{}).(func(context.Context) error); has {
		return end(ctx)
	}
	return nil
}
