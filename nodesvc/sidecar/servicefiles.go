package sidecar

import (
	"context"
	"net/http"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keyfiles"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
	"github.com/stead-io/stead/nodesvc/internal/state/stateroutes"
)

// serviceFiles has the keepers of a service's SQLite databases, and of the directories beside them.
type serviceFiles struct {
	pattern     dbpath.Pattern // of the databases
	databases   *sqlite.Replicator
	directories *keyfiles.Keeper // nil: the service has none
	// all has the databases first: to replicate them, they need the turn of the directories.
	all  []fileKeeper
	node *node.Node // nil before start
}

// fileKeeper is what both keepers have in common.
type fileKeeper interface {
	fileEraser
	keyHolder
	Close()
}

// open prepares to replicate the files. offer sends a database to the node of its key. close must be called even if open fails.
func (f *serviceFiles) open(env *environment, state *keystate.Store, audits fileAudits, offer func(context.Context, sqlite.Offer) error) error {
	local, _ := dbpath.ParseLocal(f.pattern, env.config.Local) // Validate has checked them
	dataDir, err := filepath.Abs(env.config.Node.DataDir)
	if err != nil {
		return err
	}
	warnings := audits.warnings
	warnings.Drop(func(w api.FileWarning) bool { return w.KeptAt == "" && local.Has(w.Path) })
	config := sqlite.Config{
		Pattern: f.pattern, Local: local, Store: state, Auditor: audits.auditor, DataDir: dataDir, Aside: filepath.Join(dataDir, asideDir),
		Warn: warnings.Warn, Resolve: warnings.End, Offer: offer, Logger: env.logger,
		StoreDir: filepath.Join(dataDir, stateDir), HasJoined: func() bool { return f.node.Membership.HasJoined() },
	}
	if env.config.Files != "" {
		pattern, _ := keyfiles.ParsePattern(env.config.Files) // Validate has checked it
		f.directories, err = keyfiles.Open(keyfiles.Config{
			Pattern: pattern, Store: state, Auditor: audits.auditor, DataDir: dataDir, Aside: config.Aside,
			Warn: warnings.Warn, Resolve: warnings.End, Logger: env.logger, RemovalClock: env.config.removalClock,
		})
		if err != nil {
			return err
		}
		warnings.Drop(func(w api.FileWarning) bool {
			return w.Kind == api.FileUnmatched && f.directories.Has(filepath.Dir(w.Path))
		})
		config.Files, f.all = f.directories, []fileKeeper{f.directories}
	}
	f.databases, err = sqlite.New(config)
	if err != nil {
		return err
	}
	f.all = slices.Insert(f.all, 0, fileKeeper(f.databases))
	return nil
}

// start starts the keepers, and returns the gate's keeper of the directories, if there is one.
func (f *serviceFiles) start(node *node.Node) (directories []gate.Keeper) {
	f.node = node
	if f.directories != nil {
		f.directories.Start(node)
		directories = append(directories, f.directories)
	}
	f.databases.Start(node)
	return directories
}

// oldFile is membership.OldData.File. The node calls it only when the service is healthy, so after start.
func (f *serviceFiles) oldFile(former api.Kind) (path string) {
	if !former.Serves(api.KindSQLite) {
		path = f.databases.OldFile()
	}
	if path == "" && f.directories != nil && !former.Serves(api.KindSQLiteFiles) {
		path = f.directories.OldDirectory()
	}
	return path
}

func (f *serviceFiles) holders() (holders []keyHolder) {
	for _, keeper := range f.all {
		holders = append(holders, keeper)
	}
	return holders
}

// addRoutes adds the paths at which operators copy the files in and out.
func (f *serviceFiles) addRoutes(mux *http.ServeMux, responder stateroutes.Responder, state *keystate.Store, warnings *filewarnings.List, dataDir string) {
	stateroutes.Databases{Responder: responder, Replicator: f.databases, DataDir: dataDir}.AddRoutes(mux)
	kept := stateroutes.Kept{Responder: responder, Warnings: warnings, Keepers: []stateroutes.FileOwner{f.databases}}
	if f.directories != nil {
		stateroutes.Directories{Responder: responder, Store: state, Keeper: f.directories}.AddRoutes(mux)
		kept.Keepers = append(kept.Keepers, f.directories)
	}
	kept.AddRoutes(mux)
	mux.Handle(nodecall.KeyDeletedPath, responder.ForKey(stateroutes.RefuseDeleted))
}

func (f *serviceFiles) checkKey(slot api.Slot, key []byte) error {
	err := f.databases.CheckKey(slot, key)
	if err != nil || f.directories == nil {
		return err
	}
	return f.directories.CheckKey(key)
}

func (f *serviceFiles) abandon() {
	f.databases.Abandon()
	if f.directories != nil {
		f.directories.Abandon()
	}
}

// close may be called twice.
func (f *serviceFiles) close() {
	for _, keeper := range f.all {
		keeper.Close()
	}
}
