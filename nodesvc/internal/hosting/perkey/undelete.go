package perkey

import (
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
)

// namedMax is how many of the files that have returned are named in a line of a log.
const namedMax = 100

// Undelete has deleted files return, by their names. The key's program is stopped meanwhile.
func (k *Keeper) Undelete(ctx context.Context, key []byte, names []string) error {
	return k.exclusive(ctx, key, func(a *activation) error {
		if err := k.dirs.Undelete(a.slot, key, names, a.replicate); err != nil {
			return err
		}
		a.forget() // it may have crashed for lack of these files
		return nil
	})
}

func (a *activation) replicate(records [][]byte) error {
	return a.update(a.held, dirstore.Each(records))
}

// loss says that a key's program has failed, and that its directory is gone or may be about to go: a program often fails before rm -r
// has taken all its files.
type loss struct {
	slot     api.Slot
	version  uint64 // of the key's index then
	at       time.Time
	isProven bool
}

// noteLoss is called before the directory of a failed program is closed.
func (a *activation) noteLoss() {
	l := loss{slot: a.slot, version: a.dir.Version(), at: time.Now(), isProven: !a.dir.IsInPlace()}
	if l.isProven || a.dir.IsGuarded() { // otherwise the guard has done its work, and the sidecar itself moves the directory away
		a.keeper.losses.Store(string(a.key), l)
	}
}

// returnVanished has the last deleted files return if the key's directory has proved gone. The directory is closed.
func (a *activation) returnVanished() error {
	noted, isNoted := a.keeper.losses.Load(string(a.key))
	if !isNoted {
		return nil
	}
	l := noted.(loss)
	version, err := a.config.Store.DirectoryVersion(a.slot, a.key)
	if err != nil {
		return err
	}
	if version != l.version { // another node or an operator has changed the key since
		a.keeper.losses.Delete(string(a.key))
		return nil
	}
	if !l.isProven && a.keeper.dirs.HasData(a.slot, a.key) {
		return nil
	}
	l.isProven = true
	a.keeper.losses.Store(string(a.key), l)
	paths, err := a.keeper.dirs.UndeleteLast(a.slot, a.key, l.at, func(records [][]byte) error {
		return a.update(fulldisk.Freeing(a.held), dirstore.Each(records)) // it takes no room, and the key's reads wait for it
	})
	if err != nil && api.CodeOf(err) != api.CodeTooLarge {
		return err
	}
	a.keeper.losses.Delete(string(a.key))
	for named := range slices.Chunk(paths, namedMax) {
		a.config.Logger.Warn("a key's directory has vanished, so the files that were deleted in the minute before have returned",
			"key", string(a.key), "files", len(paths), "paths", named, "remedy", "delete those again that the program had deleted")
	}
	return err
}

// sweepLosses does for sleeping keys what their next wake would, and forgets the directories that have stayed.
func (k *Keeper) sweepLosses() {
	for key, noted := range k.losses.Range {
		l := noted.(loss)
		isServed := k.config.Node.Owns(l.slot)
		if isServed {
			_ = k.whileAsleep(l.slot, []byte(key.(string)), holding((*activation).returnVanished)) // the next sweep tries again
		}
		hasStayed := !l.isProven && time.Since(l.at) > site.ReturnWindow
		if hasStayed || !isServed {
			k.losses.CompareAndDelete(key, l)
		}
	}
}
