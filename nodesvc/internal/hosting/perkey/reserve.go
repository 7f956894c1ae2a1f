package perkey

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
)

// reservationAgeMax is how long a reservation is kept. The leader needs it for one write to its log.
const reservationAgeMax = time.Minute

var errNotReserved = api.NewProblem(api.CodeConflict, "the reservation of the key has ended")

// Reservations creates keys in two steps, for the leader of the control plane; see keychange.Reserve. They are only in memory: a
// reservation that is lost creates nothing, and the leader asks for another one.
type Reservations struct {
	keeper *Keeper

	mu    sync.Mutex
	byKey map[string]reservation
}

// reservation is a key that can be created.
type reservation struct {
	life  api.Life
	value []byte    // the key's settings
	epoch api.Epoch // of its slot. In a later one, another node may have told the leader that the key was not created
	made  time.Time
}

// NewReservations returns the reservations for the keys of a Keeper.
func NewReservations(keeper *Keeper) *Reservations {
	return &Reservations{keeper: keeper, byKey: make(map[string]reservation)}
}

// Reserve serves a keychange.Reserve. It does not stop the program of a key that exists.
func (r *Reservations) Reserve(ctx context.Context, key []byte, settings *api.KeySettingsChange) (found keychange.Reserved, err error) {
	k := r.keeper
	if problem := k.config.Node.Restrictions.CheckSuspended(nil); problem != nil { // a rebuild may still bring the key back
		return found, problem
	}
	var next reservation
	if settings != nil {
		next, err = r.prepare(ctx, key, *settings)
		if err != nil {
			return found, err
		}
	}
	r.take(key)
	found, err = r.find(ctx, key)
	if err != nil || found.Exists {
		return found, err
	}
	err = k.holder.exclusive(ctx, key, func(a *activation) (err error) { // it waits for a creation that has taken its reservation
		r.take(key)
		next.epoch, _ = k.config.Node.Epoch(a.slot)
		found, err = r.findLocked(a.held, key)
		if err != nil || found.Exists || settings == nil {
			return err
		}
		r.add(key, next)
		found.Life = next.life
		return nil
	})
	return found, err
}

// prepare returns the reservation for a key with some settings, or why no such key can be created.
func (r *Reservations) prepare(ctx context.Context, key []byte, change api.KeySettingsChange) (reservation, error) {
	config := r.keeper.config
	if err := config.recipe().CheckKey(key); err != nil {
		return reservation{}, err
	}
	if change.Program != nil || len(change.Env) > 0 {
		if err := config.Releases.Check(ctx, change); err != nil {
			return reservation{}, err
		}
	}
	value, err := config.Releases.Initial(key, change)
	if err != nil {
		return reservation{}, err
	}
	settings, err := keysettings.Decode(key, value)
	return reservation{life: settings.Life, value: value}, cmp.Or(err, config.checkHasProgram(key, value))
}

// find says whether a key exists now. A record that creates it may be on its way.
func (r *Reservations) find(ctx context.Context, key []byte) (found keychange.Reserved, err error) {
	err = r.keeper.config.Node.Read(ctx, key, func() (err error) {
		found, err = r.read(key)
		return err
	})
	return found, err
}

// findLocked is find after the key's earlier records are applied, also those whose outcome was unknown.
func (r *Reservations) findLocked(held context.Context, key []byte) (found keychange.Reserved, err error) {
	_, err = r.keeper.config.Node.Update(held, key, func() (noRecord []byte, err error) {
		found, err = r.read(key)
		return nil, err
	})
	return found, err
}

func (r *Reservations) read(key []byte) (keychange.Reserved, error) {
	config := r.keeper.config
	slot := config.Node.View().Slot(key)
	if version, err := config.Store.DirectoryVersion(slot, key); version == 0 {
		return keychange.Reserved{}, err
	}
	settings, err := releases.Settings{Host: config.Releases}.Of(slot, key)
	return keychange.Reserved{Exists: true, Life: settings.LifeID()}, err
}

// Create serves a keychange.CreateReserved, once the node has the key's limits.
func (r *Reservations) Create(ctx context.Context, key []byte, life api.Life) error {
	k := r.keeper
	if !r.has(key, life) { // a late request must not stop the program of the key that has the name now
		return errNotReserved
	}
	err := k.holder.exclusive(ctx, key, func(a *activation) error {
		if !r.has(key, life) {
			return errNotReserved
		}
		reserved := r.take(key)
		epoch, _ := k.config.Node.Epoch(a.slot)
		found, err := r.findLocked(a.held, key)
		if err != nil {
			return err
		}
		if found.Exists || reserved.life != life || reserved.epoch != epoch {
			return errNotReserved
		}
		return k.template.create(a, false, reserved.value)
	})
	if err == nil {
		k.config.Node.Keys.Created(ctx, key)
	}
	return err
}

func (r *Reservations) add(key []byte, next reservation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byKey, func(_ string, other reservation) bool { return time.Since(other.made) > reservationAgeMax })
	next.made = time.Now()
	r.byKey[string(key)] = next
}

func (r *Reservations) has(key []byte, life api.Life) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	reserved, isReserved := r.byKey[string(key)]
	return isReserved && reserved.life == life
}

// take ends the reservation of a key, and returns it. It is zero if there is none.
func (r *Reservations) take(key []byte) reservation {
	r.mu.Lock()
	defer r.mu.Unlock()
	reserved := r.byKey[string(key)]
	delete(r.byKey, string(key))
	return reserved
}
