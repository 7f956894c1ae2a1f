package databases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/integrity"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// ErrNoFiles says that no file is where the pattern says.
var ErrNoFiles = errors.New("there is no such file")

// Import copies all databases that the pattern leads to into the cluster. A service may be using them. The error says why it could not
// begin, or was interrupted; databases that were not copied are in the result. With ErrNoFiles, it has the skipped files.
func Import(ctx context.Context, config Config) (Result, error) {
	files, err := config.Pattern.FindAll()
	if err != nil {
		return Result{}, err
	}
	r := &run{Config: config, result: Result{Failed: []Failure{}, Skipped: findSkipped(config.Pattern, files), DryRun: config.DryRun}}
	if len(files) == 0 {
		return r.result, fmt.Errorf("%w as %s", ErrNoFiles, config.Pattern)
	}
	items, view := make([]item, 0, len(files)), config.Nodes.View()
	seen := make(map[string]string, len(files))
	for _, found := range files {
		i := item{slot: view.Slot(found.Key), key: found.Key, file: found.File, path: found.Path}
		if info, err := os.Stat(found.Path); err == nil {
			i.size = info.Size()
		}
		name := string(found.Key) + "\x00" + found.File
		if err := checkImported(view.Settings.Groups, found.Key, seen[name]); err != nil {
			r.record(i, copied, err)
			r.progress.Total++
			continue
		}
		seen[name] = found.Path
		items = append(items, i)
	}
	if _, err := r.list(ctx, view.Slot(files[0].Key)); err != nil {
		return Result{}, err
	}
	return r.copyAll(ctx, items, r.importOne)
}

// checkImported refuses a key that is not one of the service's groups, or whose database is also in another file.
func checkImported(groups api.Groups, key []byte, other string) error {
	if problem := groups.Check(key); problem != nil {
		return fmt.Errorf("%w: %s; stead import --split divides databases among the groups", errKey, problem.Detail)
	}
	if other != "" {
		return fmt.Errorf("%w: %s has the same key", errKey, other)
	}
	return nil
}

func (r *run) importOne(ctx context.Context, i item) (outcome, error) {
	local, err := copyLocal(ctx, r.TempDir, i.path)
	if errors.Is(err, dbformat.ErrEmpty) {
		return empty, nil
	}
	if err != nil {
		return copied, err
	}
	defer local.close()
	stored, isStored, err := r.storedDigest(ctx, i)
	switch {
	case err != nil:
		return copied, err
	case isStored && stored == local.digest:
		r.advance(i.size)
		r.warn(i, local.doubt)
		return equal, nil
	case isStored && !r.Replace:
		return copied, errExists
	}
	unchecked := local.check()
	if unchecked != nil && !errors.Is(unchecked, integrity.ErrUnchecked) {
		return copied, unchecked
	}
	if err := r.send(ctx, i, local); err != nil {
		return copied, err
	}
	if unchecked != nil {
		r.warn(i, unchecked.Error())
	}
	r.warn(i, local.doubt)
	if isStored {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.result.Replaced = append(r.result.Replaced, i.path)
	}
	return copied, nil
}

// send sends a database to the node that serves its key. A dry run only asks whether the node would take it.
func (r *run) send(ctx context.Context, i item, local *localCopy) error {
	if r.DryRun {
		r.advance(i.size)
		return r.Nodes.Retry(ctx, i.slot, func(node ring.Node) error { return r.checkName(ctx, node, i) })
	}
	if err := setLogMode(local.file, true); err != nil { // as the cluster keeps databases
		return err
	}
	return r.Nodes.Retry(ctx, i.slot, func(node ring.Node) error { return r.upload(ctx, node, i, local) })
}

// checkName asks a node whether a key can have a database.
func (r *run) checkName(ctx context.Context, node ring.Node, i item) error {
	request := i.request(http.MethodGet, nodecall.DatabaseCheckPath)
	request.Status = http.StatusNoContent
	return r.Nodes.Call(ctx, node, request, nil)
}

// warn records what could not be checked of an imported database, unless detail is empty.
func (r *run) warn(i item, detail string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if detail != "" {
		r.result.Unchecked = append(r.result.Unchecked, Failure{i.path, string(i.key), ReasonFailed, detail})
	}
}

// upload sends a database to a node. The node returns the digest of what it has afterwards.
func (r *run) upload(ctx context.Context, node ring.Node, i item, local *localCopy) (err error) {
	body := &countingReader{Reader: io.NewSectionReader(local.file, 0, local.Size()), run: r}
	defer func() {
		if err != nil {
			r.advance(-body.read)
		}
	}()
	request := i.request(http.MethodPut, nodecall.DatabasePath)
	request.Content, request.Size, request.IsWrite = body, local.Size(), true
	request.Header = http.Header{nodecall.HeaderDigest: {local.digest.String()}}
	if r.isPutBack {
		request.Target += "&put_back=true"
	}
	if !r.Replace {
		request.Header.Set("If-None-Match", "*")
	}
	response, err := r.Nodes.Open(ctx, node, request)
	if api.CodeOf(err) == api.CodePrecondition {
		return errExists
	} else if err != nil {
		return err
	}
	defer response.Body.Close()
	if stored := response.Header.Get(nodecall.HeaderDigest); stored != local.digest.String() {
		return fmt.Errorf("the cluster has something else than was sent: its digest is %q, not %s", stored, local.digest)
	}
	return nil
}
