package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/integrity"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

const keepsNothing = "it keeps no files of keys"

// Kept returns the files that the nodes have set aside from a key, the oldest first. The error names the nodes that have not responded.
func Kept(ctx context.Context, nodes *slotclient.Client, key []byte) (all []api.KeptFile, failures error) {
	var mu sync.Mutex
	request := slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(nodecall.KeptPath, key), Unsupported: keepsNothing}
	pace.ForEach(ctx, 4*ParallelDefault, nodes.View().Table.Nodes, func(node ring.Node) {
		if node.ID == "" { // a vacant place
			return
		}
		var kept []api.KeptFile
		err := nodes.Call(ctx, node, request, &kept)
		mu.Lock()
		defer mu.Unlock()
		if all = append(all, kept...); err != nil {
			failures = errors.Join(failures, fmt.Errorf("cannot ask node %s: %w", node.ID, err))
		}
	})
	slices.SortFunc(all, func(a, b api.KeptFile) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Name, b.Name)) })
	return all, cmp.Or(failures, context.Cause(ctx))
}

// PutBack makes kept files the key's again, on all replicas. The key's primary keeps those that they replace. The files of a directory
// take effect together, and then each database of --sqlite. Of config, it uses Nodes, TempDir and Progress.
func PutBack(ctx context.Context, config Config, key []byte, files []api.KeptFile) error {
	work, err := os.MkdirTemp(config.TempDir, "stead-put-back-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	r := &run{Config: config, isPutBack: true, progress: Progress{Total: len(files)}}
	directory := item{slot: config.Nodes.View().Slot(key), key: key, path: filepath.Join(work, "files")}
	var databases []item
	for n, file := range files {
		name, err := url.PathUnescape(file.File)
		if err != nil || !file.IsDatabase && !filepath.IsLocal(name) {
			return fmt.Errorf("node %s lists a malformed path: %q", file.Node, file.File)
		}
		r.life = cmp.Or(file.Life, r.life)
		i := item{slot: directory.slot, key: key, file: name, path: filepath.Join(directory.path, name)}
		if file.IsDatabase {
			i.path = filepath.Join(work, fmt.Sprint(n))
			databases = append(databases, i)
		}
		if err := r.fetchKept(ctx, file, i.path); err != nil {
			return fmt.Errorf("cannot use %s of node %s, so nothing was put back: %w", file.Name, file.Node, err)
		}
		r.record(i, copied, nil)
	}
	if len(databases) < len(files) {
		if _, err := r.importDirectory(ctx, directory); err != nil {
			return err
		}
	}
	for n, database := range databases {
		err := r.putBackDatabase(ctx, database)
		if returned := len(files) - len(databases) + n; err != nil && returned > 0 {
			return fmt.Errorf("only %d of the %d files are back; repeat the command with the names of all of them: %w", returned, len(files), err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) putBackDatabase(ctx context.Context, i item) error {
	local, err := copyLocal(ctx, r.TempDir, i.path)
	if err != nil {
		return err
	}
	defer local.close()
	return r.send(ctx, i, local)
}

// fetchKept copies a kept file. A database gets the commits of its log, and must be sound.
func (r *run) fetchKept(ctx context.Context, file api.KeptFile, to string) error {
	nodes := r.Nodes.View().Table.Nodes
	node := nodes[max(0, slices.IndexFunc(nodes, func(node ring.Node) bool { return node.ID == file.Node }))]
	if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), r.fetch(ctx, node, file.Name, to)); err != nil {
		return err
	}
	copied, err := os.OpenFile(to, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer copied.Close()
	head := make([]byte, dbformat.HeaderSize)
	_, _ = copied.ReadAt(head, 0) // a shorter file is no database
	if _, err := dbformat.PageSizeOf(head); err != nil && !file.IsDatabase {
		return nil
	}
	for _, suffix := range journalSuffixes {
		if err := r.fetch(ctx, node, file.Name+suffix, to+suffix); err != nil && slotclient.StatusOf(err) != http.StatusNotFound {
			return err
		}
	}
	hasLog, err := usesLog(copied)
	if err == nil && (exists(to+"-wal") || exists(to+"-journal")) {
		err = errors.Join(integrity.Recover(to), setLogMode(copied, hasLog))
	}
	if err == nil {
		err = integrity.Check(to)
	}
	if errors.Is(err, integrity.ErrUnchecked) {
		return nil
	}
	return err
}

func (r *run) fetch(ctx context.Context, node ring.Node, name, to string) error {
	target := nodecall.KeptFilePath + "?name=" + url.QueryEscape(name)
	response, err := r.Nodes.Open(ctx, node, slotclient.Request{Method: http.MethodGet, Target: target, Unsupported: keepsNothing})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	file, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, response.Body)
	return errors.Join(err, file.Close())
}
