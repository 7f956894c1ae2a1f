package sidecar

import (
	"context"
	"path/filepath"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// stateDir is the subdirectory of the data directory that has the replicated state.
const stateDir = "state"

// store is the replicated state of a sidecar, with the work that the node asks for outside of it: changes of whole keys, and erasures.
type store struct {
	state    *keystate.Store
	changes  *keyChanges // nil before attach
	erasures erasures
}

// openStore opens the replicated state, and connects it with the working files, which may have what damage costs it. databases and
// directories say where those are. Each is nil if the service has no such files. Without a data directory the state is in memory.
func openStore(env *environment, databases *dbpath.Pattern, directories *localdirs.Config) (*store, error) {
	dir := ""
	if env.config.Node.DataDir != "" {
		dir = filepath.Join(env.config.Node.DataDir, stateDir)
	}
	working := workingFiles{databases: databases}
	if directories != nil {
		working.directories = &localdirs.Set{Config: *directories}
	}
	state, err := keystate.OpenWith(dir, working.open, env.logger)
	if err != nil {
		return nil, err
	}
	if working.directories != nil {
		working.directories.Config.Store = state
		working.directories.Config.Logger = env.logger
		working.directories.ProtectLastCopies()
	}
	return &store{state: state}, nil
}

// outside has what a mode keeps of keys outside of the store.
type outside interface {
	keyOwner
	// erase removes the files of a key, with those that were set aside. purge removes what deleted keys have left behind.
	erase(ctx context.Context, slot api.Slot, key []byte) error
	purge(ctx context.Context) error
}

// attach makes the store the node's service. It is called once.
func (s *store) attach(files outside) attachment {
	s.changes = newKeyChanges(s.state, files)
	return attachment{
		service: s.state, state: api.StateManaged, probe: s.state.ProbeSparingly,
		hooks: node.Hooks{
			AroundKeyChange: s.changes.around,
			EraseFiles: func(ctx context.Context, slot api.Slot, key []byte) error {
				return s.erasures.during(ctx, func(ctx context.Context) error { return files.erase(ctx, slot, key) })
			},
			PurgeFiles: func(ctx context.Context) error { return s.erasures.during(ctx, files.purge) },
		},
	}
}

func (s *store) run(ctx context.Context, running *sync.WaitGroup) {
	running.Go(func() { s.changes.sweep(ctx) })
	s.erasures.begin()
}

// withFailure adds the failure of the store to others.
func (s *store) withFailure(others failures) failures {
	others.storeFailed, others.storeErr = s.state.Failed(), s.state.Err
	return others
}

// erasures lets the node work on the keepers' files while these are open: it starts before them, and stops after them.
type erasures struct {
	mu     sync.RWMutex
	open   context.Context // nil before begin
	cancel context.CancelFunc
}

func (e *erasures) begin() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open, e.cancel = context.WithCancel(context.Background())
}

// end returns when no call of during is in progress. cancel was called.
func (e *erasures) end() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open = nil
}

func (e *erasures) during(ctx context.Context, do func(context.Context) error) error {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.open == nil {
		return api.NewProblem(api.CodeDraining, "the sidecar is starting or stopping")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.open, cancel)()
	return do(ctx)
}
