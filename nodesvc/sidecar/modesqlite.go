package sidecar

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysql"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keyfiles"
	"github.com/stead-io/stead/nodesvc/internal/state/keyquery"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
	"github.com/stead-io/stead/nodesvc/internal/state/stateroutes"
	"github.com/stead-io/stead/nodesvc/internal/supervision/restarts"
)

// sqliteMode is for one service whose SQLite databases are replicated (--sqlite). The service may also have files beside them (--files),
// and state in memory (--memory-state).
type sqliteMode struct {
	env        *environment
	node       *node.Node
	store      *store
	audits     fileAudits
	files      serviceFiles
	replicated *replicatedService
	restarter  *restarts.Restarter // of the service
	queries    *keyquery.Server
}

func openSQLiteMode(env *environment) (mode, error) {
	pattern, _ := dbpath.ParsePattern(env.config.SQLite) // Validate has checked both patterns
	var directories *localdirs.Config
	if env.config.Files != "" {
		files, _ := keyfiles.ParsePattern(env.config.Files)
		directories = new(files.Paths(env.config.Node.DataDir))
	}
	store, err := openStore(env, &pattern, directories)
	if err != nil {
		return nil, err
	}
	m := &sqliteMode{
		env: env, store: store, audits: openFileAudits(env), files: serviceFiles{pattern: pattern}, replicated: newReplicatedService(env, store),
	}
	if err := m.files.open(env, store.state, m.audits, m.offer); err != nil {
		return nil, errors.Join(err, m.close(true))
	}
	return m, nil
}

func (m *sqliteMode) offer(ctx context.Context, offer sqlite.Offer) error {
	return stateroutes.SendOffer(ctx, m.node, offer)
}

func (m *sqliteMode) attachment() attachment {
	a := m.store.attach(m)
	a.hooks.ServiceDir, a.hooks.Files, a.hooks.AuditFiles = m.files.pattern.Root(), m.audits.reporter(), m.audits.auditor.Check
	a.hooks.OldData.File = m.files.oldFile
	return a
}

func (m *sqliteMode) start(node *node.Node) (http.Handler, error) {
	m.node = node
	m.store.changes.node = node
	m.audits.auditor.Start(node)
	directories := m.files.start(node)
	m.replicated.service.files = m.files.directories
	m.restarter = withRestarts(m.files.databases.Keeper(), restartedService{m.env, m.replicated.service, m.files.databases}, node)
	keepers := append([]gate.Keeper{m.restarter}, directories...)
	if err := m.replicated.start(node, keepers, m.files.holders()); err != nil {
		return nil, err
	}
	m.queries = keyquery.NewServer(node, keyquery.Databases{Store: m.store.state, Pattern: &m.files.pattern}, m.env.logger)
	mux := m.replicated.internalRoutes(&m.files.pattern)
	mux.Handle("POST "+keysql.Path, node.API.KeyHandler(m.queries.Serve))
	m.files.addRoutes(mux, stateroutes.Responder{Node: node, Logger: m.env.logger}, m.store.state, m.audits.warnings, m.env.config.Node.DataDir)
	return m.replicated.handler(mux), nil
}

func (m *sqliteMode) run(ctx context.Context) {
	m.replicated.run(ctx)
	m.env.running.Go(func() { m.restarter.Run(ctx) })
}

func (m *sqliteMode) failures() failures { return m.replicated.failures() }

func (m *sqliteMode) meters() meters {
	meters := m.replicated.meters()
	meters.restarts, meters.databases = m.restarter.Total, m.files.databases.Stats
	meters.warnings, meters.audits = m.audits.warnings, m.audits.auditor.Report
	return meters
}

func (m *sqliteMode) abandon() {
	m.files.abandon()
	m.store.changes.abandon()
}

func (m *sqliteMode) beforeLeave(ctx context.Context) {
	m.store.erasures.cancel()
	m.audits.finish(ctx)
}

func (m *sqliteMode) afterLeave(context.Context) {
	m.audits.auditor.Close()
	m.queries.Close()
}

func (m *sqliteMode) afterRequests(ctx context.Context, _ time.Time) error {
	m.replicated.closeGateway(ctx)
	return nil
}

func (m *sqliteMode) stopService(ctx context.Context) {
	m.replicated.service.stop(ctx)
	m.files.close()
}

func (m *sqliteMode) close(isNodeClosed bool) error {
	m.replicated.closeMemory()
	if !isNodeClosed {
		return nil
	}
	m.audits.auditor.Close()
	m.files.close()
	m.audits.warnings.Close()
	return m.store.state.Close()
}

// The methods below implement outside.

func (m *sqliteMode) checkKey(slot api.Slot, key []byte) error { return m.files.checkKey(slot, key) }

func (m *sqliteMode) aroundKeyChange(ctx context.Context, slot api.Slot, key []byte, _ bool, replace func(context.Context) error) error {
	return m.replicated.aroundKeyChange(ctx, slot, key, replace)
}

// pauseWrites is needed because a key's parts are replicated one after another, and the response for another key may have a request's
// first commit replicated before its second.
func (m *sqliteMode) pauseWrites(slot api.Slot, key []byte) (resume func()) {
	return m.replicated.gateway.gate.Pause(slot, key)
}

func (m *sqliteMode) erase(ctx context.Context, slot api.Slot, key []byte) error {
	for _, keeper := range m.files.all {
		if err := m.audits.erase(ctx, keeper, slot, key); err != nil {
			return err
		}
	}
	return nil
}

// purge leaves the directories of keys alone. They go by themselves, a minute after their slots at most.
func (m *sqliteMode) purge(ctx context.Context) error { return m.files.databases.RemoveLeftovers(ctx) }
