package databases

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

var (
	errOtherFiles = errors.New("there is a directory with other files; to replace it, add --replace")
	errKeyExists  = errors.New("the key exists, and has other files or has changed since its import; to replace them, add --replace")
)

// ImportDirectories is Import for the directories of keys that get a program each. No program may be using them.
func ImportDirectories(ctx context.Context, config Config) (Result, error) {
	found, err := config.Pattern.FindDirectories()
	if err != nil {
		return Result{}, err
	}
	found = slices.DeleteFunc(found, func(dir dbpath.Found) bool { return strings.HasPrefix(filepath.Base(dir.Path), workPrefix) })
	if len(found) == 0 {
		return Result{}, fmt.Errorf("%w as %s/", ErrNoFiles, config.Pattern)
	}
	r := &run{Config: config, result: Result{Failed: []Failure{}, DryRun: config.DryRun}}
	items, seen := []item{}, make(map[string]string)
	for _, dir := range found {
		i := item{slot: config.Nodes.View().Slot(dir.Key), key: dir.Key, path: dir.Path, size: sizeOf(dir.Path)}
		if other, isSecond := seen[string(i.key)]; isSecond {
			r.record(i, copied, fmt.Errorf("%w: %s has the same key", errKey, other))
			r.progress.Total++
			continue
		}
		seen[string(i.key)], items = i.path, append(items, i)
	}
	if _, err := r.listKeys(ctx, items[0].slot); err != nil {
		return Result{}, err
	}
	return r.copyAll(ctx, items, r.importDirectory)
}

func sizeOf(dir string) (size int64) {
	_ = filepath.WalkDir(dir+"/", func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil // the import reports errors
	})
	return size
}

// directory is what the first reading of one has found.
type directory struct {
	digest  string
	outside error // names its first link that leads to outside, which only the volumes of an image may have; nil: it has none
}

func readDirectory(dir string) (d directory, err error) {
	digest := sha256.New()
	if err = dirtar.Write(digest, dir); errors.As(err, new(*dirtar.OutsideError)) {
		digest.Reset()
		d.outside, err = err, dirtar.WriteWithTextLinks(digest, dir)
	}
	d.digest = hex.EncodeToString(digest.Sum(nil))
	return d, err
}

// importDirectory reads a directory twice: for its digest, and to send it. The node takes it only if both were the same.
func (r *run) importDirectory(ctx context.Context, i item) (outcome, error) {
	d, err := readDirectory(i.path)
	if err != nil {
		return copied, err
	}
	var change api.KeyChange
	send := func(isDryRun bool) error {
		return r.Nodes.Retry(ctx, i.slot, func(node ring.Node) error { return r.sendDirectory(ctx, node, i, d, isDryRun, &change) })
	}
	if err = send(true); err == nil && change.Result != "equal" && !r.DryRun {
		expected := change
		if err = send(false); change.Result == "equal" { // an attempt without a response has succeeded
			change = expected
		}
	} else {
		r.advance(i.size)
	}
	problem, _ := errors.AsType[*api.Problem](err)
	switch {
	case problem != nil && problem.Field == "text_links":
		return copied, fmt.Errorf("%w. If it leads into an image, first create the key with that program, and add --replace", d.outside)
	case api.CodeOf(err) == api.CodePrecondition:
		return copied, errKeyExists
	case err == nil && change.Result == "equal":
		return equal, nil
	case err == nil && change.Result == "replaced":
		r.mu.Lock()
		defer r.mu.Unlock()
		r.result.Replaced = append(r.result.Replaced, i.path)
	}
	return copied, err
}

func (r *run) sendDirectory(ctx context.Context, node ring.Node, i item, d directory, isDryRun bool, change *api.KeyChange) (err error) {
	request := slotclient.Request{
		Method: http.MethodPut, Header: http.Header{nodecall.HeaderDigest: {d.digest}}, IsWrite: !isDryRun,
		Target: fmt.Sprintf("%s&replace=%t&dry_run=%t&put_back=%t", slotclient.KeyTarget(nodecall.KeyFilesPath, i.key), r.Replace, isDryRun, r.isPutBack),
	}
	if r.life != "" {
		request.Target += "&life=" + url.QueryEscape(string(r.life))
	}
	write := dirtar.Write
	if d.outside != nil {
		request.Target += "&text_links=true"
		write = dirtar.WriteWithTextLinks
	}
	if isDryRun {
		return keyclient.Client{Nodes: r.Nodes}.Call(ctx, node, request, change)
	}
	reader, writer := io.Pipe()
	written, counted := make(chan error, 1), &countingWriter{Writer: writer, run: r, left: i.size}
	go func() {
		err := write(counted, i.path)
		writer.CloseWithError(err)
		written <- err
	}()
	request.Content = reader
	err = keyclient.Client{Nodes: r.Nodes}.Call(ctx, node, request, change)
	_ = reader.Close()
	if readErr := <-written; readErr != nil && !errors.Is(readErr, io.ErrClosedPipe) {
		err = readErr
	}
	if err != nil {
		r.advance(counted.left - i.size)
	}
	return err
}

// countingWriter counts what is written as progress, up to a limit: an archive is larger than its files.
type countingWriter struct {
	io.Writer
	run  *run
	left int64
}

// Write writes to the writer.
func (c *countingWriter) Write(part []byte) (int, error) {
	n, err := c.Writer.Write(part)
	counted := min(int64(n), c.left)
	c.left -= counted
	c.run.advance(counted)
	return n, err
}

// ExportDirectories is Export for the directories of keys that get a program each.
func ExportDirectories(ctx context.Context, config Config) (Result, error) {
	r := &run{Config: config, result: Result{Failed: []Failure{}}, output: Output{Replace: config.Replace}}
	items, err := r.selected(ctx, r.listKeys, "directory")
	if err == nil {
		err = r.choosePattern("{key}/")
	}
	if err != nil {
		return Result{}, err
	}
	return r.copyAll(ctx, items, r.exportDirectory)
}

func (r *run) listKeys(ctx context.Context, slot api.Slot) (items []item, err error) {
	var keys []string
	err = r.Nodes.Retry(ctx, slot, func(node ring.Node) (err error) {
		keys, err = keyclient.Client{Nodes: r.Nodes}.List(ctx, node, fmt.Sprint("?slot=", slot))
		return err
	})
	for _, key := range keys {
		items = append(items, item{slot: slot, key: []byte(key)})
	}
	return items, err
}

func (r *run) exportDirectory(ctx context.Context, i item) (outcome, error) {
	path, err := r.Pattern.Path(i.slot, i.key, "")
	if err != nil {
		return copied, fmt.Errorf("%w: %w", errKey, err)
	}
	work, err := newWork(filepath.Dir(path))
	if err != nil {
		return copied, err
	}
	defer safedir.RemoveAll(work)
	part, digest := filepath.Join(work, "new"), ""
	err = r.Nodes.Retry(ctx, i.slot, func(node ring.Node) (err error) {
		digest, err = r.downloadDirectory(ctx, node, i, part)
		return err
	})
	if err != nil {
		return copied, err
	}
	if existing, err := readDirectory(path); err == nil && existing.digest == digest {
		return equal, r.output.keep(path, i.key)
	}
	size := sizeOf(part)
	if err := r.output.place(part, path, i.key, false); err != nil {
		return copied, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Bytes += size
	return copied, nil
}

// downloadDirectory copies a key's files to a directory, and returns the digest of their archive.
func (r *run) downloadDirectory(ctx context.Context, node ring.Node, i item, dir string) (string, error) {
	if err := errors.Join(safedir.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return "", err
	}
	request := slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(nodecall.KeyFilesPath, i.key)}
	response, err := keyclient.Client{Nodes: r.Nodes}.Open(ctx, node, request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	hash := sha256.New()
	archive := io.TeeReader(response.Body, hash)
	if err = dirtar.ExtractWithTextLinks(archive, dir); err == nil {
		_, err = io.Copy(io.Discard, archive)
	}
	if err != nil {
		return "", slotclient.CopyError("the directory", err)
	}
	digest := hex.EncodeToString(hash.Sum(nil))
	if sent := response.Trailer.Get(nodecall.HeaderDigest); digest != sent {
		return "", fmt.Errorf("%w: the directory was damaged on its way: its digest is %s, not %q", slotclient.ErrAgain, digest, sent)
	}
	return digest, nil
}
