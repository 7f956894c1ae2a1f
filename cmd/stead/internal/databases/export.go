package databases

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// Export copies the databases of all keys, or of the selected ones, to where the pattern says. The error says why it could not begin, or was interrupted;
// databases that were not copied are in the result.
func Export(ctx context.Context, config Config) (Result, error) {
	r := &run{Config: config, result: Result{Failed: []Failure{}}, output: Output{Replace: config.Replace}}
	items, err := r.selected(ctx, r.list, "database")
	if err == nil {
		err = r.choosePattern(databasesPattern(items))
	}
	if err != nil {
		return Result{}, err
	}
	return r.copyAll(ctx, items, r.exportOne)
}

// listAll returns what all slots have.
func (r *run) listAll(ctx context.Context, list func(context.Context, api.Slot) ([]item, error)) (items []item, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex
	pace.ForEach(ctx, r.Parallel, r.Nodes.AllSlots(), func(slot api.Slot) {
		found, err := list(ctx, slot)
		if err != nil {
			cancel(fmt.Errorf("slot %d: %w", slot, err))
		}
		mu.Lock()
		defer mu.Unlock()
		items = append(items, found...)
	})
	return items, context.Cause(ctx)
}

// list returns the databases of a slot.
func (r *run) list(ctx context.Context, slot api.Slot) (items []item, err error) {
	var list nodecall.DatabaseList
	request := slotclient.Request{Method: http.MethodGet, Target: fmt.Sprintf("%s?slot=%d", nodecall.DatabasesPath, slot), Unsupported: unsupported}
	err = r.Nodes.Retry(ctx, slot, func(node ring.Node) error {
		err := r.Nodes.Call(ctx, node, request, &list)
		if slotclient.LacksPath(err) {
			return fmt.Errorf("node %s: %s", node.ID, unsupported)
		}
		return err
	})
	for _, d := range list.Databases {
		key, err := hex.DecodeString(d.KeyHex)
		if err != nil {
			return nil, fmt.Errorf("cannot read the key of a database: %w", err)
		}
		items = append(items, item{slot: slot, key: key, file: d.File, size: d.Bytes})
	}
	return items, err
}

func (r *run) exportOne(ctx context.Context, i item) (outcome, error) {
	path, err := r.pathOf(i)
	if err != nil {
		return copied, fmt.Errorf("%w: %w", errKey, err)
	}
	if exists(path) {
		if path, err = resolve(path); err != nil { // a link stays, and leads to the new file
			return copied, err
		}
		isEqual, err := r.isEqual(ctx, i, path)
		switch {
		case isEqual:
			err = r.output.keep(path, i.key)
		case err == nil && !r.Replace:
			err = errExists
		}
		if err != nil || isEqual {
			r.advance(i.size)
			return equal, err
		}
	}
	part, err := createPart(filepath.Dir(path))
	if err != nil {
		return copied, err
	}
	defer os.Remove(part)
	if err := r.Nodes.Retry(ctx, i.slot, func(node ring.Node) error { return r.download(ctx, node, i, part) }); err != nil {
		return copied, err
	}
	return copied, r.output.place(part, path, i.key, true)
}

// pathOf returns the path for a database.
func (r *run) pathOf(i item) (string, error) {
	switch {
	case i.file != "" && !r.Pattern.HasFiles():
		return "", fmt.Errorf("it is one of several databases of the key (%q), and the pattern has no * for its name", i.file)
	case i.file == "" && r.Pattern.HasFiles():
		return "", errors.New("a key has only one database, and the pattern has a *")
	}
	path, err := r.placeOf(i)
	if err != nil {
		return "", err
	}
	return path, checkName(filepath.Base(path))
}

// checkName returns an error if SQLite would take an exported file for a part of another database, and delete it.
func checkName(name string) error {
	for _, suffix := range []string{"-wal", "-shm", "-journal"} {
		if strings.HasSuffix(name, suffix) {
			return fmt.Errorf("SQLite reserves names that end with %s; use a pattern that ends with .db", suffix)
		}
	}
	return nil
}

// isEqual reports whether a file has the content of a database in the cluster.
func (r *run) isEqual(ctx context.Context, i item, path string) (bool, error) {
	local, err := copyLocal(ctx, r.TempDir, path)
	if errors.Is(err, dbformat.ErrEmpty) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer local.close()
	stored, isStored, err := r.storedDigest(ctx, i)
	return isStored && stored == local.digest, err
}

// download copies a database from a node to a file.
func (r *run) download(ctx context.Context, node ring.Node, i item, path string) (err error) {
	response, err := r.Nodes.Open(ctx, node, i.request(http.MethodGet, nodecall.DatabasePath))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body := &countingReader{Reader: response.Body, run: r}
	defer func() {
		if err != nil {
			r.advance(-body.read)
		}
	}()
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(file, body); err != nil {
		err = slotclient.CopyError("the database", err)
	} else {
		err = finishExport(file, response.Trailer.Get(nodecall.HeaderDigest))
	}
	return errors.Join(err, file.Close())
}

// finishExport compares what was received with its digest, and makes it a database without a log, which can also be opened where
// SQLite cannot write.
func finishExport(file *os.File, sent string) error {
	content, err := dbformat.NewWholeFile(file)
	if err != nil {
		return err
	}
	digest, err := dbformat.DigestOf(content, nil)
	if err == nil && digest.String() != sent {
		err = fmt.Errorf("%w: the database was damaged on its way: its digest is %s, not %q", slotclient.ErrAgain, digest, sent)
	}
	if err == nil {
		err = setLogMode(file, false)
	}
	return err
}
