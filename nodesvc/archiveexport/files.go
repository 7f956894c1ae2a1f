package archiveexport

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/kv"
)

// scratchOf returns the function that opens scratch instances of a kind of service.
func scratchOf(kind api.Kind, view *ring.View) (func(dir string) (replay.Service, error), error) {
	switch kind {
	case api.KindKV:
		return func(dir string) (replay.Service, error) { return kv.OpenScratch(dir, view) }, nil
	case api.KindGo, api.KindHooks, api.KindPlain, "":
		return nil, api.NewProblem(api.CodeUnsupported, "the archive is of a service in Go, and only that service can read its records").
			WithNext("start the service in an empty cluster, and fill it: stead archive rebuild URL; " +
				"in a running cluster, stead archive restore KEY --as NEWKEY gives the service an earlier state of a key")
	default:
		return func(dir string) (replay.Service, error) { return keystate.OpenScratch(dir) }, nil
	}
}

// written counts the files and directories of a key.
type written struct {
	files, equal int
	bytes        int64
	life         api.Life // empty: it had no state
}

// keyFiles writes the files of a key to a work directory, each under the name "key" with its suffix.
type keyFiles struct {
	slot  api.Slot
	key   []byte
	base  string
	bytes int64
	// hasFiles says that the key may have a directory. Its names are the tenant's, so no database may go there.
	hasFiles bool
	// hasSettings says that the key's value has its variables and its secret.
	hasSettings bool
}

// writeKey names the files of a key only when it has all of them.
func (e *export) writeKey(ctx context.Context, r *archive.Reader, slot api.Slot, key []byte, at archive.Point) (done written, err error) {
	state, err := r.Open(ctx, slot, key, archive.State, at)
	if err != nil {
		return done, err
	}
	scheduled, err := r.Open(ctx, slot, key, archive.Alarms, at)
	if err != nil || state.IsEmpty() && scheduled.IsEmpty() {
		return done, err
	}
	work, err := e.Output.NewWork()
	if err != nil {
		return done, err
	}
	defer safedir.RemoveAll(work)
	f := &keyFiles{slot: slot, key: key, base: filepath.Join(work, "key"), hasFiles: e.hasFiles, hasSettings: r.Catalog().Cluster.Kind.RunsPrograms()}
	if !state.IsEmpty() {
		err = e.pool.Load(ctx, state, func(service replay.Service) error {
			done.life, _ = lifeIn(service, slot, key, f.hasSettings) // writeState fails too
			return f.writeState(service)
		})
	}
	if err == nil && !scheduled.IsEmpty() {
		err = piped(func(w io.Writer) error { _, err := e.pool.Fold(ctx, scheduled, w); return err }, f.writeAlarms)
	}
	if err != nil {
		return done, err
	}
	for _, suffix := range []string{suffixDatabase, suffixDatabases, "", suffixState, suffixTypes, suffixAlarms} {
		if _, err := os.Lstat(f.base + suffix); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		isEqual, err := e.Output.Put(f.base+suffix, nameOf(key)+suffix, key, suffix == suffixDatabase)
		if err != nil {
			return done, err
		}
		if done.files++; isEqual {
			done.equal++
		}
	}
	done.bytes = f.bytes
	return done, nil
}

// piped lets read read what write writes. An error of write comes first.
func piped(write func(io.Writer) error, read func(io.Reader) error) error {
	reader, writer := io.Pipe()
	result := make(chan error, 1)
	go func() {
		err := write(writer)
		writer.CloseWithError(err)
		result <- err
	}()
	err := read(reader)
	if err == nil {
		_, err = io.Copy(io.Discard, reader)
	}
	_ = reader.Close()
	if writeErr := <-result; writeErr != nil && !errors.Is(writeErr, io.ErrClosedPipe) {
		return writeErr
	}
	return err
}

// create writes a new file.
func (f *keyFiles) create(path string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(file, 64<<10)
	err = errors.Join(write(buffered), buffered.Flush())
	size, _ := file.Seek(0, io.SeekCurrent) // only for the summary
	f.bytes += size
	return errors.Join(err, file.Close())
}

func (f *keyFiles) createWith(path string, content []byte) error {
	return f.create(path, func(w io.Writer) error { _, err := w.Write(content); return err })
}

func (f *keyFiles) createJSON(path string, value any) error {
	return f.create(path, func(w io.Writer) error { return json.NewEncoder(w).Encode(value) })
}

func (f *keyFiles) writeState(service replay.Service) error {
	if entries, isKV := service.(*kv.Scratch); isKV {
		return f.writeEntries(entries)
	}
	store := service.(*keystate.Store)
	if err := f.writeDirectory(store); err != nil {
		return err
	}
	files, err := store.Files(f.slot, f.key)
	for i := 0; i < len(files) && err == nil; i++ {
		err = f.writeDatabase(store, files[i])
	}
	if err != nil {
		return err
	}
	value, err := store.Value(f.slot, f.key)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if settings, err := keysettings.Decode(f.key, value); err == nil && f.hasSettings { // a copy by an earlier version has its source's secret
		value = settings.Encode(f.key)
	}
	if err = f.createWith(f.base+suffixState, value); err == nil && f.hasSettings {
		err = os.Chmod(f.base+suffixState, 0o600)
	}
	return err
}

func (f *keyFiles) writeDirectory(store *keystate.Store) error {
	if version, err := store.DirectoryVersion(f.slot, f.key); err != nil || version == 0 {
		return err
	}
	f.hasFiles = true
	if err := os.Mkdir(f.base, 0o700); err != nil { // as on the node: its files may rely on that
		return err
	}
	state, err := store.Key(f.slot, f.key)
	if err != nil {
		return err
	}
	f.bytes += state.Bytes + state.FreeBytes
	return piped(func(w io.Writer) error { return writeDirectory(w, store, f.slot, f.key) },
		func(r io.Reader) error { return dirtar.ExtractWithTextLinks(r, f.base) })
}

// writeDatabase writes a database without a log, which can also be opened where SQLite cannot write.
func (f *keyFiles) writeDatabase(store *keystate.Store, file string) error {
	database, err := store.Database(keystate.Name{Slot: f.slot, Key: f.key, File: file})
	if err != nil {
		return err
	}
	defer database.Close()
	path := f.base + suffixDatabase
	switch name := entryName([]byte(file)) + suffixDatabase; {
	case file != "" && f.hasFiles:
		path = filepath.Join(f.base+suffixDatabases, name)
	case file != "":
		path = filepath.Join(f.base, name)
	}
	return f.create(path, func(w io.Writer) error {
		page := make([]byte, database.PageSize())
		for i := range database.PageCount() {
			if err := database.ReadPage(i+1, page); err != nil {
				return err
			}
			if i == 0 {
				dbformat.SetLogMode(page, false)
			}
			if _, err := w.Write(page); err != nil {
				return err
			}
		}
		return nil
	})
}

// writeEntries writes the value of each entry, and the content types by the names of those files.
func (f *keyFiles) writeEntries(store *kv.Scratch) error {
	types := make(map[string]string)
	err := store.EachEntry(f.slot, f.key, func(name []byte, contentType string, value []byte) error {
		types[entryName(name)] = contentType
		return f.createWith(filepath.Join(f.base, entryName(name)), value)
	})
	if err != nil || len(types) == 0 {
		return err
	}
	return f.createJSON(f.base+suffixTypes, types)
}

// writeAlarms writes an image, which is empty if there is none, as a list of the alarms.
func (f *keyFiles) writeAlarms(r io.Reader) error {
	image, err := alarms.ReadImage(r)
	if errors.Is(err, io.EOF) || err == nil && image.Count == 0 {
		return nil
	} else if err != nil {
		return err
	}
	var list api.Alarms
	for alarm, err := range image.Alarms() {
		if err != nil {
			return err
		}
		list.Alarms = append(list.Alarms, alarm)
	}
	return f.createJSON(f.base+suffixAlarms, list)
}

// writeDirectory writes the directory that a store has of a key, as the tar archive that a GET of nodecall.KeyFilesPath returns.
func writeDirectory(w io.Writer, store *keystate.Store, slot api.Slot, key []byte) error {
	stored, err := dirstore.Open(store, slot, key)
	if err != nil {
		return err
	}
	defer stored.Close()
	return stored.WriteArchive(w)
}
