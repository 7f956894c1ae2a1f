package perkey

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
)

// checkNew returns what an import would do to a key.
func (k *Keeper) checkNew(ctx context.Context, key []byte, what keydir.Import) (keydir.Imported, error) {
	if err := cmp.Or(k.config.recipe().checkKey(key), k.checkLevel()); err != nil {
		return "", err
	}
	stored, err := k.confirmed(ctx, key)
	if err != nil {
		return "", err
	}
	defer stored.Close()
	if what.PutBack && !stored.Exists() {
		return "", errUnknown()
	}
	return what.Check(stored)
}

// replaceFiles gives the key the files of a directory, on all replicas.
func (l *life) replaceFiles(from string, what keydir.Import, how keydir.Cut) (err error) {
	if l.dir, err = l.dirs.Place(l.slot, l.key); err != nil {
		return problemOf(err)
	}
	if how.Origin, err = what.Fill(l.dir, from, how.Origin); err == nil {
		err = l.lastCut(how).err
	}
	if err != nil {
		l.fail(err, true)
		l.undo(true)
		return problemOf(err)
	}
	l.dir.Sleep()
	l.forget()
	return nil
}

// forget forgets the key's crashes.
func (l *life) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.backoffs, string(l.key))
}

// Import gives a key the files of an archive. The key is served until the archive has arrived.
func (k *Keeper) Import(ctx context.Context, key []byte, what keydir.Import) (result keydir.Imported, err error) {
	if result, err = k.checkNew(ctx, key, what); err != nil || result == keydir.Equal || what.DryRun {
		return result, err
	}
	from := k.newRun()
	defer k.discard(from, key)
	origin, err := what.Unpack(from)
	if err != nil {
		return "", err
	}
	err = k.exclusive(ctx, key, func(l *life) (err error) {
		if result, err = k.checkNew(l.held, key, what); err != nil || result == keydir.Equal {
			return err
		}
		how := keydir.Cut{Origin: origin}
		if result == keydir.Created {
			how.Value = k.config.Releases.Default(key)
		}
		return l.replaceFiles(from, what, how)
	})
	if err == nil && result == keydir.Created {
		k.config.Node.KeyCreated(ctx, key)
	}
	return result, err
}

// Export returns a key's directory as it is now. The caller closes it.
func (k *Keeper) Export(ctx context.Context, key []byte) (*keydir.Stored, error) {
	stored, err := k.confirmed(ctx, key)
	if err == nil && !stored.Exists() {
		stored.Close()
		return nil, errUnknown()
	}
	return stored, err
}

func (k *Keeper) confirmed(ctx context.Context, key []byte) (*keydir.Stored, error) {
	slot, err := k.slotOf(key)
	if err != nil {
		return nil, err
	}
	return k.dirs.Confirmed(ctx, k.config.Node, slot, key)
}

// Restart stops a key's program, and forgets its crashes. Its next request starts it.
func (k *Keeper) Restart(ctx context.Context, key []byte) error {
	return k.interrupting(ctx, key, func(l *life) error {
		stored, err := k.Export(l.held, key)
		if err == nil {
			stored.Close()
			l.forget()
			err = k.config.Releases.Forgive(l.held, l.slot, key)
		}
		return err
	})
}

// Awake returns the keys whose programs run or have crashed, in their order.
func (k *Keeper) Awake() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	keys := slices.Collect(maps.Keys(k.backoffs))
	for key, l := range k.lives {
		if l.serves {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
