package releases

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

const (
	// listWait is how long a node waits for a newer list of programs, when another process knows of one.
	listWait = 10 * time.Second
	// retryInterval is the time between two attempts at work in the background.
	retryInterval = 2 * time.Second
)

var errNotAllowed = api.NewProblem(api.CodeForbidden, "the node takes no releases or settings of keys").WithNext("start the sidecars with --allow-deploy")

// Config configures a Host.
type Config struct {
	IsAllowed  bool   // otherwise the Host refuses keys with other settings than their lives
	Dir        string // for the files of releases; absolute
	HasSandbox bool
	IsWritable bool // programs can change these files, whatever their modes
	Store      *keystate.Store
	Logger     *slog.Logger
	Damaged    func(path string) // tells the operator of a file that has changed on the disk, and is unpacked again
	// CheckImage returns a problem if keys could not run an image with some layers on this node.
	CheckImage func(release api.Release, layers []string) error
	// Reserve returns how many bytes of a disk with some size must stay free.
	Reserve func(diskSize uint64) uint64
}

// Host has the releases of a node. Its methods are safe for concurrent use.
type Host struct {
	Config
	node   *node.Node
	pieces pieces
	files  files

	open    context.Context // ends with Close
	close   context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex
	revision  uint64               // of the list with which runs were last compared
	runs      map[*Run]bool        // of releases
	postponed map[string]time.Time // until when keys try no other release
	traffic   releasecall.ByRelease[traffic]
}

// New returns a Host, of which no method may be called before Start.
func New(config Config) *Host {
	return &Host{Config: config, runs: make(map[*Run]bool), postponed: make(map[string]time.Time)}
}

// Start has the Host follow the list of programs until Close.
func (h *Host) Start(node *node.Node) {
	h.node, h.pieces = node, newPieces(node, h.Config)
	h.open, h.close = context.WithCancel(context.Background())
	h.files = files{
		dir: h.Dir, read: h.pieces.fetch, open: h.open, running: &h.running, logger: h.Logger, damaged: h.stopDamaged, reserve: h.Reserve,
		placed: make(map[string]*placing),
	}
	if h.IsAllowed {
		h.running.Go(h.follow)
		h.running.Go(h.keepFiles)
	}
}

// Close ends the work in the background. It verifies the files once more, because the next process takes missing ones for new ones.
// It does not read the layers of images, which would delay each restart.
func (h *Host) Close() {
	h.close()
	h.running.Wait()
	h.verifyAll(false)
	h.pieces.nodes.Close()
}

func (h *Host) follow() {
	for h.open.Err() == nil {
		changed := h.node.Restrictions.Changed()
		h.stopOutdated()
		select {
		case <-changed:
		case <-h.open.Done():
		}
	}
}

// stopOutdated stops the programs of keys that would now start another release.
func (h *Host) stopOutdated() {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := h.node.Restrictions.Programs()
	if list.Revision == h.revision {
		return
	}
	h.revision = list.Revision
	clear(h.postponed)
	for r := range h.runs {
		if choices := r.settings.Choices(list, r.hash); r.Stop != nil && len(choices) > 0 && choices[0].Number != r.Release.Number {
			r.Stop()
		}
	}
}

// keepFiles gets the files of the releases that keys get now, and removes those of releases that are gone. Others come when a key needs them.
func (h *Host) keepFiles() {
	verify := time.NewTicker(verifyInterval)
	defer verify.Stop()
	for h.open.Err() == nil {
		changed, list := h.node.Restrictions.Changed(), h.node.Restrictions.Programs()
		var retry <-chan time.Time
		for _, program := range list.Programs {
			for _, release := range keptReady(program) {
				if _, _, err := h.files.getAll(h.open, release); err != nil { // a key that needs them reports it
					retry = time.After(5 * retryInterval)
				}
			}
		}
		if err := h.files.sweep(h.node.Restrictions.Programs); err != nil {
			h.Logger.Warn("cannot remove the files of former releases", "error", err)
		}
		select {
		case <-changed:
		case <-retry:
		case <-verify.C:
			h.Verify()
		case <-h.open.Done():
		}
	}
}

// keptReady returns the releases whose files a node gets before a key needs them. An image takes too long for a request to wait, so they
// include the one to which keys would fall back.
func keptReady(program api.Program) []api.Release {
	current := program.Last(api.Release.IsForAll)
	releases := []api.Release{current, program.Release(program.Newest)}
	if former := program.Before(current.Number); former.Image != nil {
		releases = append(releases, former)
	}
	return releases
}

// awaitList reports whether the node has a list of programs that is good enough, or gets one within limit.
func (h *Host) awaitList(ctx context.Context, limit time.Duration, isEnough func(api.ProgramList) bool) bool {
	for timeout := time.After(limit); ; {
		changed := h.node.Restrictions.Changed()
		if isEnough(h.node.Restrictions.Programs()) {
			return true
		}
		select {
		case <-changed:
		case <-timeout:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// awaitRevision returns nil when no further request reaches a program that a revision of the list has replaced.
func (h *Host) awaitRevision(ctx context.Context, revision uint64) error {
	if !h.awaitList(ctx, listWait, func(list api.ProgramList) bool { return list.Revision >= revision }) {
		return api.NewProblem(api.CodeNoLeader, "the node has not got the latest releases from the control plane")
	}
	h.stopOutdated()
	return nil
}
