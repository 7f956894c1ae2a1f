package releases

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/nodesvc/internal/chans"
)

// Names in the directory of a release.
const (
	filesName = "files"
	sumName   = "sum" // the digest of the files when they were unpacked
)

// removedPrefix begins the name of a directory that is being removed.
const removedPrefix = "removed-"

// files keeps the files of releases on the disk. Nothing is synced: each process compares them with their sum before it uses them, which
// also finds what a disk or a program has changed. Afterwards it keeps verifying them (verify.go).
type files struct {
	dir     string
	read    func(ctx context.Context, digest string) ([]byte, error)
	open    context.Context
	running *sync.WaitGroup
	logger  *slog.Logger
	damaged func(path, name string) // name is that of the release's directory
	reserve func(diskSize uint64) uint64

	mu     sync.Mutex
	placed map[string]*placing // by directoryOf or directoryOfLayer
}

// placing is an attempt to put files in place.
type placing struct {
	name, dir  string
	done       chan struct{}
	err        error
	isLayer    bool
	secret     *secrets.Found // in the files; keys that have the release keep running it
	manifest   manifest
	restsUntil atomic.Pointer[time.Time]

	verifying   sync.Mutex
	verifiedAt  time.Time
	suspectedAt time.Time // see suspectedSince
	damaged     string    // a path
}

// path returns the directory of the files. It is empty for nil, which a release without files has.
func (p *placing) path() string {
	if p == nil {
		return ""
	}
	return p.dir
}

func (p *placing) isPlaced() bool { return chans.IsClosed(p.done) && p.err == nil }

// directoryOf is the same for releases with the same files.
func directoryOf(release api.Release) string {
	return releasecall.Digest([]byte(strings.Join(release.Pieces, "")))[:32]
}

// get returns the files of a release when they are complete, or nil if it has none. The work goes on if ctx ends.
func (f *files) get(ctx context.Context, release api.Release) (*placing, error) {
	for began := time.Now(); len(release.Pieces) > 0; {
		p := f.begin(directoryOf(release), func(p *placing) error { return f.placeRelease(p, release) })
		select {
		case <-p.done:
			if p.err != nil {
				return nil, p.err
			} else if f.isSound(p, began) {
				return p, nil
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, nil
}

// begin begins to put files in a directory, unless they are there or on their way. place does that, and sets the manifest.
func (f *files) begin(name string, place func(*placing) error) *placing {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.placed[name]
	if p == nil || chans.IsClosed(p.done) && p.err != nil {
		p = &placing{name: name, dir: filepath.Join(f.dir, name, filesName), done: make(chan struct{})}
		f.placed[name] = p
		f.running.Go(func() {
			defer close(p.done)
			p.err = place(p)
			p.verifiedAt = time.Now()
			p.restsUntil.Store(new(p.verifiedAt))
		})
	}
	return p
}

func (f *files) placeRelease(p *placing, release api.Release) (err error) {
	if p.secret, err = f.place(filepath.Join(f.dir, p.name), release.Pieces); p.secret != nil {
		f.logger.Error("a release contains a secret of Stead; if a key has run it, see docs/operating/security.md#after-a-secret-has-leaked",
			"release", release.Number, "file", p.secret.File, "secret", p.secret.What)
	}
	if err == nil {
		p.manifest, err = readManifest(p.dir)
	}
	return err
}

// secretIn returns a file with one of Stead's secrets in a release that get has returned, or nil.
func (f *files) secretIn(release api.Release) *secrets.Found {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.placed[directoryOf(release)]; p != nil && chans.IsClosed(p.done) {
		return p.secret
	}
	return nil
}

func (f *files) place(base string, digests []string) (*secrets.Found, error) {
	dir, sumPath := filepath.Join(base, filesName), filepath.Join(base, sumName)
	stored, _ := os.ReadFile(sumPath) // without it, the files are unpacked again
	sum, secret, err := examine(dir)
	if err == nil && bytes.Equal(sum, stored) {
		return secret, nil
	}
	former, _ := readManifest(dir) // what cannot be read is missing in it
	if err = errors.Join(safedir.RemoveAll(base), os.MkdirAll(dir, 0o700)); err == nil {
		err = f.unpack(dir, digests)
	}
	if err == nil {
		sum, secret, err = examine(dir)
	}
	if err != nil {
		return nil, errors.Join(err, safedir.RemoveAll(base))
	}
	if now, err := readManifest(dir); stored != nil && err == nil {
		if path := now.differingIn(former); path != "" {
			f.damaged(filepath.Join(dir, path), filepath.Base(base))
		}
	}
	return secret, os.WriteFile(sumPath, sum, 0o600)
}

// join returns the bytes of some pieces.
func (f *files) join(digests []string) io.ReadCloser {
	reader, writer := io.Pipe()
	f.running.Go(func() {
		var err error
		for i := 0; i < len(digests) && err == nil; i++ {
			var piece []byte
			if piece, err = f.read(f.open, digests[i]); err == nil {
				_, err = writer.Write(piece)
			}
		}
		writer.CloseWithError(err)
	})
	return reader
}

// unpack leaves the files read-only, because all keys share them.
func (f *files) unpack(dir string, digests []string) error {
	reader := f.join(digests)
	defer reader.Close()
	if err := dirtar.Extract(reader, dir); err != nil {
		return err
	}
	return walk(dir, func(root *safedir.Dir, name string, info fs.FileInfo) error {
		if info.Mode()&fs.ModeSymlink != 0 {
			return nil
		}
		return root.Chmod(name, info.Mode().Perm()&^0o222)
	})
}

// walk visits a directory and all below it.
func walk(dir string, visit func(root *safedir.Dir, name string, info fs.FileInfo) error) error {
	root, err := safedir.Trusted.Sub(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	info, err := root.Lstat(".")
	if err == nil {
		err = visit(root, ".", info)
	}
	return cmp.Or(err, root.Walk(".", func(name string, info fs.FileInfo) error { return visit(root, name, info) }))
}

// examine returns the digest of a directory, and a file in it with one of Stead's secrets, if there is one.
func examine(dir string) (sum []byte, secret *secrets.Found, err error) {
	digest := sha256.New()
	if err = secrets.NewFinder().Write(digest, dir); errors.As(err, &secret) {
		err = nil
	}
	return digest.Sum(nil), secret, err
}

// sweep removes the files that no release has. Keys can start meanwhile: a layer may take seconds.
func (f *files) sweep(current func() api.ProgramList) error {
	err := f.setAside(current)
	entries, _ := os.ReadDir(f.dir) // there may be none
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), removedPrefix) {
			err = errors.Join(err, safedir.RemoveAll(filepath.Join(f.dir, entry.Name())))
		}
	}
	return err
}

// setAside renames the directories that no release has.
func (f *files) setAside(current func() api.ProgramList) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	list, isNeeded := current(), make(map[string]bool)
	if list.Revision == 0 { // the node may not have registered yet
		return nil
	}
	for _, program := range list.Programs {
		for _, release := range program.Releases {
			for _, name := range directoriesOf(release) {
				isNeeded[name] = true
			}
		}
	}
	root, _ := safedir.Open(f.dir) // there may be none
	defer root.Close()
	entries, _ := root.List(".")
	for _, entry := range entries {
		name := entry.Name()
		isBusy := f.placed[name] != nil && !chans.IsClosed(f.placed[name].done)
		if isNeeded[name] || isBusy || strings.HasPrefix(name, removedPrefix) {
			continue
		}
		delete(f.placed, name)
		if root.Rename(name, root, removedPrefix+name) != nil { // as on a full disk
			err = errors.Join(err, safedir.RemoveAll(filepath.Join(f.dir, name)))
		}
	}
	return err
}
