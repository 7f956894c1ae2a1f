package sidecar

import (
	"context"
	"net/http"
	"path/filepath"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/gate"
	"github.com/stead-io/stead/nodesvc/sqlite"
)

// asideDir is the subdirectory of the data directory for databases that were in the way.
const asideDir = "set-aside"

// openDatabases prepares to replicate the service's databases.
func (s *Sidecar) openDatabases() error {
	pattern, _ := sqlite.ParsePattern(s.config.SQLite) // Validate has checked both
	local, _ := sqlite.ParseLocal(pattern, s.config.Local)
	dataDir, err := filepath.Abs(s.config.Node.DataDir)
	if err != nil {
		return err
	}
	s.warnings.Drop(func(w api.FileWarning) bool { return w.KeptAt == "" && local.Has(w.Path) })
	s.pattern = &patternCheck{pattern: pattern, logger: s.logger}
	s.databases, err = sqlite.New(sqlite.Config{
		Pattern: pattern, Local: local, Store: s.state, DataDir: dataDir, Aside: filepath.Join(dataDir, asideDir),
		Warn: s.warnings.Warn, Resolve: s.warnings.End, Offer: s.offerDatabase, Logger: s.logger,
	})
	return err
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
	if v.Visit, err = v.keeper.databases.Enter(held, v.request.Slot, v.request.Key); err != nil {
		return err
	}
	v.lasting = v.keeper.databases.Lasting(held)
	if v.request.IsSafe() {
		v.MarkSafe()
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
	v.Visit.Leave()
	if outcome == gate.Responded && v.request.Key != nil {
		v.keeper.pattern.responded(v.request.HTTP.Method, v.status, v.route())
	}
}

func (v *databaseVisit) route() nodesvc.Route {
	return nodesvc.Route{Key: v.request.Key, Slot: v.request.Slot}
}

// isSafe reports whether a request with the method changes nothing (RFC 9110, section 9.2.1), so that it may be sent again.
func isSafe(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions || method == http.MethodTrace
}
