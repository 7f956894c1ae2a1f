package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// errKeyInUse says that files cannot be removed now.
var errKeyInUse = errors.New("the service is using the key's databases")

// Erase returns nil when the service's directory has nothing of a key but the databases that the store has now, and those only if the
// node serves the key. A file that the service keeps open is emptied. What the replicas lack is set aside: Owner finds those files.
func (r *Replicator) Erase(ctx context.Context, slot api.Slot, key []byte) error {
	return r.withTurn(ctx, slot, key, func(k *keyFiles, isServed bool) error {
		if err := k.findAll(); err != nil {
			return err
		}
		var failure error
		for _, d := range k.list() {
			d.outdateStandby(isServed)
			failure = errors.Join(failure, d.erase(isServed), d.removeStandby())
			if isServed && failure == nil {
				failure = d.emptyLog()
			}
		}
		standbys := filepath.Join(filepath.Dir(r.config.Pattern.PathOf(slot, key, "x")), dbpath.StandbyDir)
		return errors.Join(failure, r.removeTemporary(standbys), r.removeTemporary(r.config.Aside),
			syncIfThere(standbys), syncIfThere(filepath.Dir(standbys)))
	})
}

// Owner says which of the files that were set aside are databases of a key.
func (r *Replicator) Owner(slot api.Slot, key []byte) filewarnings.Owner {
	if r.config.Pattern.Check(slot, key, "x") != nil {
		return filewarnings.Owner{}
	}
	path := r.config.Pattern.PathOf(slot, key, "x")
	if r.config.Pattern.HasFiles() {
		path = filepath.Dir(path) + "/"
	}
	return filewarnings.Owner{Root: r.matcher.Root(), Path: path}
}

// withTurn calls do with the turn of a key. If the node serves the key, it holds the slot, and has replicated the service's commits.
func (r *Replicator) withTurn(ctx context.Context, slot api.Slot, key []byte, do func(k *keyFiles, isServed bool) error) (err error) {
	if r.config.Pattern.Check(slot, key, "x") != nil {
		return nil // the key can have no databases
	}
	k := r.useKey(slot, key)
	defer k.release()
	run := func(held context.Context) {
		if !k.turn.await(ctx) {
			err = errKeyInUse
			return
		}
		defer k.turn.end()
		if r.tree.Drain(); held != nil {
			_, err = k.serve(r.Lasting(held), backgroundWait)
		} else if k.slot.isServed() {
			err = errArrived
		}
		if err == nil {
			err = do(k, held != nil)
		}
	}
	refusal := r.node.HoldSlot(ctx, key, run)
	if api.CodeOf(refusal) == api.CodeNotOwner {
		run(nil)
	} else if refusal != nil {
		return refusal
	}
	return err
}

// findAll is find, also for databases of which only a log, a journal or a standby is left.
func (k *keyFiles) findAll() error {
	r := k.replicator
	if err := k.find(); err != nil || !r.config.Pattern.HasFiles() {
		return err
	}
	dir := filepath.Dir(r.config.Pattern.PathOf(k.slot.number, k.key, "x"))
	for _, listed := range []string{dir, filepath.Join(dir, dbpath.StandbyDir)} {
		entries, err := os.ReadDir(listed)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, entry := range entries {
			path, _ := dbpath.Split(filepath.Join(dir, entry.Name()))
			if found, isDatabase := r.matcher.Database(path); isDatabase && !entry.IsDir() && !dbpath.IsReserved(entry.Name()) {
				r.mu.Lock()
				k.add(found.File)
				r.mu.Unlock()
			}
		}
	}
	return nil
}

// outdateStandby has a standby written again, if the key has a large database by now.
func (d *database) outdateStandby(isServed bool) {
	if isServed {
		return
	}
	d.setWrong()
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	d.key.slot.preparation.isBehind = true
}

// erase removes or empties the file, unless it is the database that the node serves. The caller has the turn.
func (d *database) erase(isServed bool) error {
	isStored, err := d.replicator.isStored(d.name)
	if err != nil || isStored && isServed || d.isBlank() {
		return err
	}
	r, k := d.replicator, d.key
	r.tree.Drain()
	r.mu.Lock()
	isUsed := len(k.visits) > 0 || k.change != nil
	if !isUsed {
		k.invalidate(errUndone()) // requests wait for the turn
	}
	r.mu.Unlock()
	if isUsed {
		return errKeyInUse
	}
	defer k.rest()
	defer d.setWrong()
	if err := d.restore(nil, pageSet{all: true}, backgroundWait); err != nil {
		return fmt.Errorf("cannot erase %s: %w", d.path, err)
	}
	if _, err = os.Lstat(d.path); errors.Is(err, fs.ErrNotExist) {
		err = dbdisk.Remove(d.path, 0) // the files beside it
	} else {
		err = dbfile.Sync(d.path)
	}
	if err == nil && !d.isBlank() {
		err = fmt.Errorf("the service has a transaction open on %s", d.path)
	}
	return err
}

// emptyLog removes earlier versions of pages from a database that the key has got since its deletion. If the service was reading then, the
// deletion was only added to the log. The caller has the turn.
func (d *database) emptyLog() error {
	if log, err := os.Stat(d.path + "-wal"); errors.Is(err, fs.ErrNotExist) || err == nil && log.Size() == 0 {
		return nil
	}
	if err := d.open(); err != nil {
		return err
	}
	if err := d.lock(backgroundWait); err != nil {
		return err
	}
	defer d.file.Unlock()
	return d.file.EmptyLog()
}

func (r *Replicator) isStored(name keystate.Name) (bool, error) {
	info, err := r.config.Store.Info(name)
	return info.Version > 0, err
}

// isBlank reports whether the files are gone, or have no more than the first page.
func (d *database) isBlank() bool {
	for _, suffix := range []string{"-wal", "-journal"} {
		if info, err := os.Stat(d.path + suffix); !errors.Is(err, fs.ErrNotExist) && (err != nil || info.Size() > 0) {
			return false
		}
	}
	info, err := os.Stat(d.path)
	if err != nil || info.Size() == 0 {
		return err == nil || errors.Is(err, fs.ErrNotExist)
	}
	return d.isEmptied() && d.open() == nil && info.Size() <= int64(d.file.PageSize())
}

func syncIfThere(dir string) error {
	if err := dbfile.Sync(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// RemoveLeftovers removes what is left of databases that the store does not have: standbys, logs and journals, and the rows in files that
// the service keeps open although another node serves their keys. It reads the whole directory.
func (r *Replicator) RemoveLeftovers(ctx context.Context) (failure error) {
	view := r.node.View()
	if view == nil {
		return errors.New("the node has no ring")
	}
	err := filepath.WalkDir(r.matcher.Root(), func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			if err == nil && file != r.matcher.Root() && entry.Name() != dbpath.StandbyDir && !r.matcher.LeadsToDatabases(file) {
				return fs.SkipDir
			}
			return ctx.Err() // the service may have removed it
		}
		path, _ := dbpath.Split(strings.Replace(file, "/"+dbpath.StandbyDir+"/"+entry.Name(), "/"+entry.Name(), 1))
		found, isDatabase := r.matcher.Database(path)
		if !isDatabase || dbpath.IsReserved(entry.Name()) || r.config.Local.Has(path) {
			return nil
		}
		name := keystate.Name{Slot: view.Slot(found.Key), Key: found.Key, File: found.File}
		if isStored, err := r.isStored(name); err == nil && !isStored {
			failure = errors.Join(failure, r.withTurn(ctx, name.Slot, name.Key, func(k *keyFiles, isServed bool) error { return k.removeLeftovers(name, isServed) }))
		}
		return ctx.Err()
	})
	return errors.Join(err, failure)
}

// removeLeftovers leaves a file alone that may have what the replicas lack: one that the sidecar has not put there, or a new one.
func (k *keyFiles) removeLeftovers(name keystate.Name, isServed bool) error {
	r := k.replicator
	if isStored, err := r.isStored(name); err != nil || isStored {
		return err
	}
	r.mu.Lock()
	d := k.add(name.File)
	r.mu.Unlock()
	e, isKnown := d.entry()
	_, err := os.Lstat(d.path)
	if errors.Is(err, fs.ErrNotExist) || isKnown && !e.IsOffered && (e.Version != 0 && !isServed || d.isEmptied()) {
		return errors.Join(d.erase(isServed), d.removeStandby())
	}
	return d.removeStandby()
}
