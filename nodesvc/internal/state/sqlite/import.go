package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Import makes one of a key's databases equal to content, on all replicas. Requests for the key wait meanwhile, and what the service
// was writing is undone. The service finds the database in its place afterwards. file is what stands for the * in the pattern, and
// digest is that of content. If the key has another database there already, it is kept and the error is api.CodePrecondition, unless
// replace is set. Import returns the digest of what the replicas have.
func (r *Replicator) Import(
	ctx context.Context, key []byte, file string, content dbformat.Content, digest dbformat.Digest, replace bool,
) (dbformat.Digest, error) {
	return r.importWith(ctx, keystate.Name{Key: key, File: file}, content, digest, func(*keystate.Database) error {
		if !replace {
			return api.NewProblem(api.CodePrecondition, "the key has a database with other content")
		}
		return nil
	})
}

// CheckImport returns the error with which Import would refuse a key or a file's name.
func (r *Replicator) CheckImport(key []byte, file string) error {
	view := r.node.View()
	if view == nil {
		return api.NewProblem(api.CodeNoRing, "")
	}
	return r.checkName(keystate.Name{Slot: view.Slot(key), Key: key, File: file})
}

// PutBack is Import for a database that was set aside. It keeps the one that it replaces.
func (r *Replicator) PutBack(
	ctx context.Context, key []byte, file string, content dbformat.Content, digest dbformat.Digest,
) (dbformat.Digest, error) {
	return r.importWith(ctx, keystate.Name{Key: key, File: file}, content, digest, func(stored *keystate.Database) error {
		path := r.config.Pattern.PathOf(r.node.View().Slot(key), key, file)
		return r.audits.KeepReplaced(audit.Loser{Path: path, Name: strings.TrimPrefix(path, r.matcher.Root()), Size: dbformat.SizeOf(stored), Before: stored})
	})
}

// FileAt returns what stands for the * in the path of a database.
func (r *Replicator) FileAt(path string) (file string, isDatabase bool) {
	found, isDatabase := r.matcher.Database(path)
	return found.File, isDatabase
}

// importWith calls replacing before it replaces a database with other content.
func (r *Replicator) importWith(
	ctx context.Context, name keystate.Name, content dbformat.Content, digest dbformat.Digest, replacing func(*keystate.Database) error,
) (dbformat.Digest, error) {
	with := replacement{name: name, content: content}
	with.before = func(stored *keystate.Database) (isNeeded bool, err error) {
		if stored == nil {
			return true, nil
		}
		found, err := dbformat.DigestOf(stored, nil)
		if err == nil && found != digest {
			err = replacing(stored)
		}
		return found != digest, err
	}
	with.after = func(stored *keystate.Database) (err error) {
		digest, err = dbformat.DigestOf(stored, nil)
		return err
	}
	err := r.replace(ctx, with)
	return digest, err
}

func errImportMoving() *api.Problem {
	return api.NewProblem(api.CodeSlotMoving, "the slot is moving to another node; the database was not imported")
}

// checkName returns an error if a key cannot have a database.
func (r *Replicator) checkName(name keystate.Name) error {
	pattern := r.config.Pattern
	if err := r.CheckKey(name.Slot, name.Key); err != nil {
		return err
	}
	switch file := name.File; {
	case !pattern.HasFiles() && file != "":
		return api.NewProblem(api.CodeInvalid, "a key has only one database here, not %q: the service's databases are %s", file, pattern).InField("file")
	case pattern.HasFiles() && (file == "" || dbpath.CheckKey([]byte(file)) != nil || pattern.Check(name.Slot, name.Key, file) != nil):
		return api.NewProblem(api.CodeInvalid, "%q cannot stand for the * in %s, where the service's databases are", file, pattern).InField("file")
	case r.config.Local.Has(pattern.PathOf(name.Slot, name.Key, file)):
		return api.NewProblem(api.CodeInvalid, "%s is a local file here (--local), so it is not replicated", pattern.PathOf(name.Slot, name.Key, file))
	}
	return nil
}

// replacement is a database that comes from elsewhere than the service's directory.
type replacement struct {
	name    keystate.Name    // without the slot
	content dbformat.Content // nil: the database is deleted
	mode    fs.FileMode      // 0: it stays
	// before gets what the store has, or nil, and says whether it is to be replaced.
	before func(stored *keystate.Database) (isNeeded bool, err error)
	// after gets what the store has afterwards, if it was. It may be nil.
	after func(stored *keystate.Database) error
}

// replace replaces a database on all replicas, and puts it in place.
func (r *Replicator) replace(ctx context.Context, with replacement) (err error) {
	view := r.node.View()
	if view == nil {
		return api.NewProblem(api.CodeNoRing, "")
	}
	with.name.Slot = view.Slot(with.name.Key)
	if err := r.checkName(with.name); err != nil {
		return err
	}
	k := r.useKey(with.name.Slot, with.name.Key)
	defer k.release()
	holdErr := r.node.HoldSlot(ctx, k.key, func(held context.Context) {
		if err = errImportMoving(); k.turn.await(held) {
			defer k.turn.end()
			err = k.replace(held, with)
		}
	})
	return errors.Join(holdErr, err)
}

func (k *keyFiles) replace(ctx context.Context, with replacement) error {
	r := k.replicator
	r.tree.Drain()
	r.mu.Lock()
	d, mayHaveWrites := k.add(with.name.File), k.change != nil || k.phase != keyUnplaced
	r.mu.Unlock()
	if mayHaveWrites { // the replicas may lack what the service has just written
		if _, err := k.serve(r.Lasting(ctx), busyWait); err != nil {
			return err
		}
	}
	stored, done, err := d.stored()
	isNeeded := false
	if err == nil {
		isNeeded, err = with.before(stored)
	}
	if done(); err != nil || !isNeeded {
		return err
	}
	k.forgetIfNew()
	if err := r.sendReplacement(ctx, with); err != nil {
		return err
	}
	r.mu.Lock()
	delete(r.refused, string(k.key))
	k.slot.watchHandover(k.key)
	r.mu.Unlock()
	if k.place(busyWait) == nil { // it logs errors, and the next request tries again
		k.rest()
	}
	return d.readStored(with.after)
}

func (d *database) readStored(read func(*keystate.Database) error) error {
	if read == nil {
		return nil
	}
	stored, done, err := d.stored()
	defer done()
	if err == nil && stored == nil {
		err = fs.ErrNotExist
	}
	if err == nil {
		err = read(stored)
	}
	if err != nil {
		return fmt.Errorf("cannot read a database: %w", err)
	}
	return nil
}

// wholeChanges are changes after which a database has some content.
type wholeChanges struct{ dbformat.Content }

// Numbers says that any page may have changed.
func (wholeChanges) Numbers() []uint32 { return nil }

// sendReplacement replicates a database. If the slot is to move, it stops, and nothing has changed.
func (r *Replicator) sendReplacement(ctx context.Context, with replacement) error {
	var changes keystate.Changes
	if with.content != nil {
		changes = wholeChanges{with.content}
	}
	return r.node.UpdateParts(ctx, with.name.Key, r.config.Store.Stamped(with.name.Slot, with.name.Key, func(yield func([]byte, error) bool) {
		for record, err := range r.config.Store.Records(with.name, changes) {
			if err == nil && ctx.Err() != nil {
				record, err = nil, errImportMoving()
			}
			if !yield(record, err) {
				return
			}
		}
		if with.mode != 0 || with.content == nil {
			yield(keystate.ModeRecord(with.name, with.mode), nil)
		}
	}))
}
