// Package databases copies SQLite databases between files and a cluster whose sidecars replicate them: into the cluster from a machine
// that a service leaves, and out of it. Both ways can be repeated: databases that are equal are skipped.
// It does the same for the directories of keys that get a program each (directories.go), and puts files back that nodes have
// set aside (putback.go). It also imports what package split makes of a single database (split.go).
package databases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/integrity"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// ParallelDefault is how many databases are copied at once.
const ParallelDefault = 4

// Config configures Import and Export.
type Config struct {
	Nodes     *slotclient.Client
	Pattern   dbpath.Pattern // of the files outside of the cluster
	Parallel  int            // databases that are copied at once
	Replace   bool           // databases that exist with other content
	DryRun    bool           // an import checks everything, and changes nothing
	TempDir   string         // for a copy of each database; empty: the system's
	Selection                // of an export
	// Progress, if not nil, is called when something was copied. It must not block.
	Progress func(Progress)
}

// Progress is the progress of an import or export.
type Progress struct {
	Done, Total       int // databases
	Bytes, TotalBytes int64
}

// Result says what an import or export has done.
type Result struct {
	Copied    int       `json:"copied"`
	Equal     int       `json:"equal"` // databases that were there already
	Empty     int       `json:"empty"` // files without content, which there is no need to copy
	Bytes     int64     `json:"bytes"` // in the copied ones
	Failed    []Failure `json:"failed"`
	Unchecked []Failure `json:"unchecked,omitempty"` // copied, but SQLite could not check them, or they may lack transactions
	// These are only for imports.
	Replaced []string  `json:"replaced,omitempty"` // the paths of the copied ones that took the place of other databases
	Skipped  []Skipped `json:"skipped,omitempty"`
	DryRun   bool      `json:"dry_run,omitempty"` // nothing was copied: the result says what an import would do
}

// Failure is a database that was not copied.
type Failure struct {
	Path   string `json:"path"`
	Key    string `json:"key"`
	Reason Reason `json:"reason"`
	Detail string `json:"detail"`
}

// Reason is a kind of failure.
type Reason string

// Reasons why a database was not copied.
const (
	ReasonExists  Reason = "exists"  // with other content
	ReasonDamaged Reason = "damaged" // or no database
	ReasonInUse   Reason = "in_use"  // in a way that allows no copy
	ReasonKey     Reason = "key"     // it cannot have this database
	ReasonFailed  Reason = "failed"  // detail says why
)

// outcome is what became of a database that did not fail.
type outcome int

const (
	copied outcome = iota
	equal
	empty
)

// errExists says that there is another database in the place.
var errExists = errors.New("there is a database with other content; to replace it, add --replace")

// errKey says that a key cannot have a database.
var errKey = errors.New("the key cannot have this database")

func reasonOf(err error) Reason {
	switch {
	case errors.Is(err, errExists), errors.Is(err, errOtherFiles), errors.Is(err, errKeyExists):
		return ReasonExists
	case errors.Is(err, integrity.ErrDamaged):
		return ReasonDamaged
	case errors.Is(err, errInUse):
		return ReasonInUse
	case errors.Is(err, errKey), api.CodeOf(err) == api.CodeBadKey:
		return ReasonKey
	default:
		return ReasonFailed
	}
}

// run has the state of an import or export.
type run struct {
	Config
	isPutBack bool     // the node adds what is sent to the key, and keeps what that replaces
	life      api.Life // of the files that are put back; empty: it is not known

	mu       sync.Mutex
	progress Progress
	result   Result

	output Output // of an export
}

// item is a database to copy.
type item struct {
	slot api.Slot
	key  []byte
	file string // what stands for the * in the pattern
	path string
	size int64
}

// copyAll copies the items, Parallel at a time, until ctx ends.
func (r *run) copyAll(ctx context.Context, items []item, do func(context.Context, item) (outcome, error)) (Result, error) {
	for _, i := range items {
		r.progress.Total++
		r.progress.TotalBytes += i.size
	}
	pace.ForEach(ctx, r.Parallel, items, func(i item) {
		if did, err := do(ctx, i); ctx.Err() == nil {
			r.record(i, did, err)
		}
	})
	slices.SortFunc(r.result.Failed, func(a, b Failure) int { return strings.Compare(a.Path, b.Path) })
	slices.Sort(r.result.Replaced)
	return r.result, context.Cause(ctx)
}

func (r *run) record(i item, did outcome, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err != nil:
		r.result.Failed = append(r.result.Failed, Failure{i.path, string(i.key), reasonOf(err), err.Error()})
	case did == copied:
		r.result.Copied++
		r.result.Bytes += i.size
	case did == equal:
		r.result.Equal++
	case did == empty:
		r.result.Empty++
	}
	r.progress.Done++
	r.report()
}

// advance counts bytes that were sent or received, or takes them back before another attempt.
func (r *run) advance(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.Bytes += bytes
	r.report()
}

func (r *run) report() {
	if r.Progress != nil {
		r.Progress(r.progress)
	}
}

// countingReader counts what is read as progress.
type countingReader struct {
	io.Reader
	run  *run
	read int64
}

// Read reads from the reader.
func (c *countingReader) Read(part []byte) (int, error) {
	n, err := c.Reader.Read(part)
	c.read += int64(n)
	c.run.advance(int64(n))
	return n, err
}

// unsupported is why a node may refuse the requests of this package.
const unsupported = "it does not replicate SQLite databases; start the nodes with stead sidecar --sqlite"

// request returns a request about a database.
func (i item) request(method, path string) slotclient.Request {
	target := fmt.Sprintf("%s&file=%s", slotclient.KeyTarget(path, i.key), api.EncodeKey([]byte(i.file)))
	return slotclient.Request{Method: method, Target: target, Unsupported: unsupported}
}

// storedDigest returns the digest of a database in the cluster. ok is false if there is none.
func (r *run) storedDigest(ctx context.Context, i item) (digest dbformat.Digest, ok bool, err error) {
	err = r.Nodes.Retry(ctx, i.slot, func(node ring.Node) error {
		response, err := r.Nodes.Open(ctx, node, i.request(http.MethodHead, nodecall.DatabasePath))
		switch status := slotclient.StatusOf(err); {
		case status == http.StatusNotFound:
			return nil
		case status != 0: // the response to HEAD cannot say why
			return fmt.Errorf("%w: node %s responded with %d %s", slotclient.ErrAgain, node.ID, status, http.StatusText(status))
		case err != nil:
			return err
		}
		defer response.Body.Close()
		digest, err = dbformat.ParseDigest(response.Header.Get(nodecall.HeaderDigest))
		ok = err == nil
		return err
	})
	return digest, ok, err
}
