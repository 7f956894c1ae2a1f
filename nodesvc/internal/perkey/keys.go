package perkey

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/nodesvc/internal/keydir"
)

var errExists = api.NewProblem(api.CodePrecondition, "the key exists")

// Create creates a key from the template. If it exists, the error is api.CodePrecondition, and its program keeps running.
func (k *Keeper) Create(ctx context.Context, key []byte) error {
	if _, err := k.checkNew(ctx, key, nil); err != nil {
		return err
	}
	return k.exclusive(ctx, key, func(l *life) error {
		if _, err := k.checkNew(l.held, key, nil); err != nil {
			return err
		}
		return l.createFromTemplate()
	})
}

// checkNew returns an error unless a key can be created. If it was made from an archive with that digest, and has not changed since,
// isEqual is true instead.
func (k *Keeper) checkNew(ctx context.Context, key []byte, digest *keydir.Origin) (isEqual bool, err error) {
	if err := k.checkKey(key, k.config.Command); err != nil {
		return false, err
	}
	stored, err := k.Export(ctx, key)
	if api.CodeOf(err) == api.CodeKeyUnknown {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer stored.Close()
	if digest != nil && *digest != (keydir.Origin{}) && stored.Origin() == *digest {
		return true, nil
	}
	return false, errExists
}

func (l *life) createFromTemplate() error {
	from, err := l.unpack(func(dir string) error {
		if l.config.Template == "" {
			return nil
		}
		reader, writer := io.Pipe()
		defer reader.Close()
		l.running.Go(func() { writer.CloseWithError(dirtar.Write(writer, l.config.Template)) })
		return dirtar.Extract(reader, dir)
	})
	if err != nil {
		l.config.Logger.Error("cannot copy the template", "error", err)
		return api.NewProblem(api.CodeStateUnusable, "cannot copy the template of keys; the node's log says why")
	}
	defer dirtar.RemoveAll(from)
	return l.replaceFiles(from, keydir.Origin{})
}

// unpack returns a new directory that fill has filled. The caller removes it.
func (k *Keeper) unpack(fill func(dir string) error) (string, error) {
	dir := k.newRun()
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		err = fill(dir)
	}
	if err != nil {
		return "", errors.Join(err, dirtar.RemoveAll(dir))
	}
	return dir, nil
}

// replaceFiles makes a directory the key's, on all replicas.
func (l *life) replaceFiles(from string, origin keydir.Origin) (err error) {
	if l.dir, err = l.dirs.Place(l.slot, l.key); err != nil {
		return problemOf(err)
	}
	if err = l.dir.Fill(from); err == nil {
		err = l.lastCut(origin).err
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

// Import is a key's directory as a tar archive.
type Import struct {
	Archive io.Reader
	Digest  *keydir.Origin // that the archive must have; nil: any
	Replace bool           // a key that exists. Otherwise that is an error, api.CodePrecondition
	DryRun  bool           // only the key is checked
}

// Imported says what an import has done.
type Imported uint8

// The results of an import.
const (
	Created Imported = iota + 1
	Replaced
	Equal // the key was imported from the same archive, and has not changed since
)

// Import gives a key the files of an archive. The key is served until the archive has arrived.
func (k *Keeper) Import(ctx context.Context, key []byte, what Import) (result Imported, err error) {
	check := func(ctx context.Context) error {
		isEqual, err := k.checkNew(ctx, key, what.Digest)
		if result = Created; isEqual {
			result = Equal
		} else if err == errExists && what.Replace {
			result, err = Replaced, nil
		}
		return err
	}
	if err := check(ctx); err != nil || result == Equal || what.DryRun {
		return result, err
	}
	digest := sha256.New()
	from, err := k.unpack(func(dir string) error {
		archive := io.TeeReader(what.Archive, digest)
		if err := dirtar.Extract(archive, dir); err != nil {
			return err
		}
		_, err := io.Copy(io.Discard, archive)
		return err
	})
	if err != nil {
		if problem := problemOf(err); problem.Code == api.CodeStorageFull {
			return 0, problem
		}
		return 0, api.NewProblem(api.CodeInvalid, "%v", err)
	}
	defer dirtar.RemoveAll(from)
	origin := keydir.Origin(digest.Sum(nil))
	if what.Digest != nil && origin != *what.Digest {
		return 0, api.NewProblem(api.CodeInvalid, "the files have changed while they were read; stop the program that uses them")
	}
	err = k.exclusive(ctx, key, func(l *life) error {
		if err := check(l.held); err != nil || result == Equal {
			return err
		}
		return l.replaceFiles(from, origin)
	})
	return result, err
}

// Export returns a key's directory as it is now. The caller closes it.
func (k *Keeper) Export(ctx context.Context, key []byte) (stored *keydir.Stored, err error) {
	slot, err := k.slotOf(key)
	if err != nil {
		return nil, err
	}
	err = k.config.Node.Read(ctx, key, func() (err error) {
		if stored != nil {
			stored.Close() // read is called again
		}
		if stored, err = k.dirs.Stored(slot, key); err == nil && !stored.Exists() {
			return errUnknown()
		}
		return err
	})
	if err != nil && stored != nil {
		stored.Close()
		stored = nil
	}
	return stored, err
}

// Delete stops a key's program, and deletes its alarms and files.
func (k *Keeper) Delete(ctx context.Context, key []byte) error {
	return k.exclusive(ctx, key, func(l *life) error {
		stored, err := k.Export(l.held, key)
		if err != nil {
			return err
		}
		record, err := k.dirs.Deletion(l.slot, key, stored)
		if stored.Close(); err == nil {
			err = k.config.Node.UnscheduleAll(l.held, key)
		}
		if err == nil {
			err = l.replicate([][]byte{record})
		}
		if err != nil {
			return err
		}
		l.forget()
		return k.dirs.Remove(l.slot, key, keydir.Leftovers{Discard: true})
	})
}

// Restart stops a key's program, and forgets its crashes. Its next request starts it.
func (k *Keeper) Restart(ctx context.Context, key []byte) error {
	return k.exclusive(ctx, key, func(l *life) error {
		stored, err := k.Export(l.held, key)
		if err == nil {
			stored.Close()
			l.forget()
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
