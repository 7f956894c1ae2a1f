package perkey

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keylife"
)

// checkNew returns what an import would do to a key.
func (k *Keeper) checkNew(ctx context.Context, key []byte, what keydir.Import) (keydir.Imported, error) {
	if err := k.config.recipe().CheckKey(key); err != nil {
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
	if life, _ := keylife.Of(k.config.Store, k.config.Node.View().Slot(key), key); what.Life != "" && what.Life != life {
		return "", api.NewProblem(api.CodeConflict, "the files are those of another key that has had this name; nothing was changed")
	}
	if what.LinksAreText {
		if err := k.checkRunsImage(key, stored.Exists()); err != nil {
			return "", err
		}
	}
	return what.Check(stored)
}

// Import gives a key the files of an archive. The key is served until the archive has arrived.
func (k *Keeper) Import(ctx context.Context, key []byte, what keydir.Import) (result keydir.Imported, err error) {
	result, err = k.checkNew(ctx, key, what)
	if err != nil || result == keydir.Equal || what.DryRun {
		return result, err
	}
	from := k.programs.NewScratch()
	defer k.programs.Discard(from, key)
	origin, err := what.Unpack(from)
	if err != nil {
		return "", err
	}
	err = k.holder.exclusive(ctx, key, func(a *activation) (err error) {
		result, err = k.checkNew(a.held, key, what)
		if err != nil || result == keydir.Equal {
			return err
		}
		how := keydir.Cut{Origin: origin, LinksAreText: what.LinksAreText}
		if result == keydir.Created {
			how.Value = k.config.Releases.Default(key)
		}
		if err := a.files.replace(from, what, how); err != nil {
			return err
		}
		k.roster.forgive(key)
		return nil
	})
	if err == nil && result == keydir.Created {
		k.config.Node.Keys.Created(ctx, key)
	}
	return result, err
}

// Export returns a key's directory as it is now. The caller closes it.
func (k *Keeper) Export(ctx context.Context, key []byte) (*dirstore.Stored, error) {
	stored, err := k.confirmed(ctx, key)
	if err == nil && !stored.Exists() {
		stored.Close()
		return nil, errUnknown()
	}
	return stored, err
}

func (k *Keeper) confirmed(ctx context.Context, key []byte) (*dirstore.Stored, error) {
	slot, err := k.config.slotOf(key)
	if err != nil {
		return nil, err
	}
	return k.dirs.Local.Confirmed(ctx, k.config.Node, slot, key)
}

// checkRunsImage returns a problem unless a key may get links that lead out of its directory.
func (k *Keeper) checkRunsImage(key []byte, exists bool) error {
	runsImage, err := k.config.Releases.RunsImage(key, exists)
	if err == nil && !runsImage {
		return keydir.ErrTextLinks
	}
	return err
}

// replace gives the key the files of a directory, on all replicas.
func (c *cutter) replace(from string, what keydir.Import, how keydir.Cut) (err error) {
	c.dir, err = c.shared.dirs.Place(c.slot, c.key)
	if err != nil {
		return problemOf(err)
	}
	how.Origin, err = what.Fill(c.dir, from, how.Origin)
	if err == nil {
		err = c.lastCut(how).err
	}
	if err != nil {
		c.fail(err, true)
		c.undo(true)
		return problemOf(err)
	}
	c.shared.dirs.Local.NoteLife(c.slot, c.key)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.auditBeforeSleep() // in the background, many new keys would hold up the audits of all others for hours
	if c.failed() != nil {
		c.undo(false)
		return api.NewProblem(api.CodeStateUnusable, "the key's new files are stored, but have changed on this node's disk meanwhile: %v", c.failed())
	}
	c.dir.Sleep()
	return nil
}
