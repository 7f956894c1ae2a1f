package sidecar

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keyfiles"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
)

// asideDir is the subdirectory of the data directory for databases that were in the way.
const asideDir = "set-aside"

// openDatabases prepares to replicate the service's databases.
func (s *Sidecar) openDatabases() error {
	pattern, _ := dbpath.ParsePattern(s.config.SQLite) // Validate has checked both
	local, _ := dbpath.ParseLocal(pattern, s.config.Local)
	dataDir, err := filepath.Abs(s.config.Node.DataDir)
	if err != nil {
		return err
	}
	s.warnings.Drop(func(w api.FileWarning) bool { return w.KeptAt == "" && local.Has(w.Path) })
	s.pattern = &patternCheck{pattern: pattern, logger: s.logger}
	config := sqlite.Config{
		Pattern: pattern, Local: local, Store: s.state, Auditor: s.auditor, DataDir: dataDir, Aside: filepath.Join(dataDir, asideDir),
		Warn: s.warnings.Warn, Resolve: s.warnings.End, Offer: s.offerDatabase, Logger: s.logger,
	}
	if s.config.Files != "" {
		if err := s.openFiles(config); err != nil {
			return err
		}
		config.Files = s.files
	}
	s.databases, err = sqlite.New(config)
	return err
}

// openFiles prepares to replicate the directories that the service has beside the databases.
func (s *Sidecar) openFiles(beside sqlite.Config) (err error) {
	pattern, _ := keyfiles.ParsePattern(s.config.Files) // Validate has checked it
	s.files, err = keyfiles.Open(keyfiles.Config{
		Pattern: pattern, Store: s.state, Auditor: s.auditor, DataDir: beside.DataDir, Aside: beside.Aside,
		Warn: beside.Warn, Resolve: beside.Resolve, Logger: s.logger, RemovalClock: s.config.removalClock,
	})
	if err == nil {
		s.warnings.Drop(func(w api.FileWarning) bool { return w.Kind == api.FileUnmatched && s.files.Has(filepath.Dir(w.Path)) })
	}
	return err
}

// validateFiles checks Files against the other paths.
func (c Config) validateFiles(databases dbpath.Pattern) error {
	pattern, err := keyfiles.ParsePattern(c.Files)
	if err != nil {
		return err
	}
	if example, _ := databases.Find(0, []byte("KEY")); pattern.Covers(example) {
		return fmt.Errorf("--files %s also covers databases, such as %s; give the files a directory of their own", c.Files, example)
	}
	if dataDir, err := filepath.Abs(c.Node.DataDir); err != nil || pattern.Covers(dataDir) || pattern.Root() == dataDir {
		return fmt.Errorf("--files %s also covers the sidecar's own files in %s; give the files a directory of their own", c.Files, c.Node.DataDir)
	}
	return nil
}

// databaseKeeper is the gate's keeper of SQLite databases.
type databaseKeeper struct {
	databases *sqlite.Replicator
	pattern   *patternCheck
}

// Options implements gate.Keeper.
func (databaseKeeper) Options() gate.Options { return gate.Options{} }

// Begin implements gate.Keeper.
func (k databaseKeeper) Begin(r *gate.Request) (gate.Visit, error) {
	return &databaseVisit{keeper: k, request: r}, nil
}

// databaseVisit adapts a sqlite.Visit to the gate.
type databaseVisit struct {
	*sqlite.Visit // nil before Enter has succeeded
	keeper        databaseKeeper
	request       *gate.Request
	lasting       context.Context // of the hold; does not end with the request
	status        int             // of the response
}

// Enter implements gate.Visit.
func (v *databaseVisit) Enter(held context.Context) (err error) {
	enter := v.keeper.databases.Enter
	if v.request.IsSafe() && v.request.HTTP.Header.Get("Upgrade") == "" {
		enter = v.keeper.databases.EnterToRead
	}
	if v.Visit, err = enter(held, v.request.Slot, v.request.Key); err != nil {
		return err
	}
	v.lasting = v.keeper.databases.Lasting(held)
	if v.request.IsSafe() {
		v.MarkSafe()
		if v.request.Hold != nil && v.request.HTTP.Header.Get(api.HeaderRead) != api.ReadLocal {
			v.ConfirmBy(v.request.Hold.BeginRead())
		}
	}
	if v.request.Key != nil {
		v.request.HTTP.Header.Set(gate.HeaderState, strconv.FormatUint(v.State(), 10))
	}
	return nil
}

// Head implements gate.Visit.
func (v *databaseVisit) Head(status int, _ http.Header) int {
	v.status = status
	return 0
}

// Settle implements gate.Visit.
func (v *databaseVisit) Settle([]byte) error {
	err := v.Visit.Settle(v.lasting)
	if err != nil && api.CodeOf(err) != api.CodeStateUnusable && v.Replicated() && !v.request.IsSafe() {
		return api.NewProblem(api.CodeOutcomeUnknown, "a part of what the request has written may have been replicated: %v", err)
	}
	if err == nil {
		err = v.checkDisk()
	}
	if err == nil && v.request.Key != nil {
		err = v.keeper.pattern.checkName(v.request.HTTP, v.route())
	}
	return err
}

// Leave implements gate.Visit.
func (v *databaseVisit) Leave(outcome gate.Outcome) {
	if v.Visit == nil {
		return
	}
	if outcome != gate.NotSent && v.status == 0 {
		v.MarkUnfinished()
	}
	v.Visit.Leave()
	if outcome == gate.Responded && v.request.Key != nil {
		v.keeper.pattern.responded(v.request.HTTP.Method, v.status, v.route())
	}
}

func (v *databaseVisit) route() nodesvc.Route {
	return nodesvc.Route{Key: v.request.Key, Slot: v.request.Slot}
}
