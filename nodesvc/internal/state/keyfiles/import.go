package keyfiles

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// Import gives a key the files of an archive. Requests of the key that are in the service then fail.
func (k *Keeper) Import(ctx context.Context, name []byte, what keydir.Import) (result keydir.Imported, err error) {
	if result, err = k.checkImport(ctx, name, what); err != nil || result == keydir.Equal || what.DryRun {
		return result, err
	}
	from := filepath.Join(k.config.Pattern.scratch(), rand.Text())
	defer safedir.RemoveAll(from)
	_ = os.MkdirAll(filepath.Dir(from), 0o700) // otherwise the next call fails
	origin, err := what.Unpack(from)
	if err != nil {
		return "", err
	}
	key := k.useKey(string(name))
	defer key.release()
	holdErr := k.node.HoldSlot(ctx, name, func(held context.Context) {
		key.turn.Lock()
		defer key.turn.Unlock()
		if err = key.admit(held); err == nil {
			err = key.serve(held) // the directory may have files that the cluster does not have yet
		}
		if err == nil {
			result, err = k.checkImport(context.WithoutCancel(held), name, what)
		}
		if err == nil && result != keydir.Equal {
			err = key.replaceFiles(held, from, what, origin)
		}
	})
	if holdErr != nil {
		return "", holdErr
	}
	return result, err
}

// checkImport returns what an import would do. A node may have replicated the directory by itself from which the archive was made.
func (k *Keeper) checkImport(ctx context.Context, name []byte, what keydir.Import) (keydir.Imported, error) {
	stored, err := k.confirmed(ctx, name)
	if err != nil {
		return "", err
	}
	defer stored.Close()
	result, err := what.Check(stored)
	if digest := sha256.New(); err != nil && what.Digest != nil && stored.WriteArchive(digest) == nil && dirstore.Origin(digest.Sum(nil)) == *what.Digest {
		return keydir.Equal, nil
	}
	return result, err
}

func (k *key) replaceFiles(held context.Context, from string, what keydir.Import, origin dirstore.Origin) error {
	err := k.place(func() error {
		if k.dir == nil {
			return keydir.ErrReplaced
		}
		modeErr := os.Chmod(from, 0o755)
		origin, err := what.Fill(k.dir, from, origin)
		if err = errors.Join(modeErr, err); err != nil {
			return err
		}
		return k.cut(held, origin, new(hurry))
	})
	if err != nil { // the next request puts back what the store has
		k.closeDir()
		err = errors.Join(err, k.place(func() error {
			return k.keeper.dirs.Remove(k.slot(), []byte(k.name), place.Leftovers{Discard: true})
		}))
	}
	return k.problemOf(err)
}

// Export returns a key's files as they are now. The caller closes them.
func (k *Keeper) Export(ctx context.Context, name []byte) (*dirstore.Stored, error) {
	stored, err := k.confirmed(ctx, name)
	if err == nil && !stored.Exists() {
		stored.Close()
		return nil, api.NewProblem(api.CodeKeyUnknown, "the key has no files")
	}
	return stored, err
}

func (k *Keeper) confirmed(ctx context.Context, name []byte) (*dirstore.Stored, error) {
	view := k.node.View()
	if view == nil {
		return nil, api.NewProblem(api.CodeNoRing, "the node has not received a ring yet")
	}
	if err := k.config.Pattern.check(string(name)); err != nil {
		return nil, err
	}
	return k.dirs.Local.Confirmed(ctx, k.node, view.Slot(name), name)
}
