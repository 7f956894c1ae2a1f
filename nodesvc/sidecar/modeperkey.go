package sidecar

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/keysql"
	"github.com/stead-io/stead/nodesvc/internal/hosting/programroutes"
	"github.com/stead-io/stead/nodesvc/internal/localport"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keyquery"
	"github.com/stead-io/stead/nodesvc/internal/state/stateroutes"
)

// perKeyMode runs a program for each key, and replicates the key's directory (--per-key).
type perKeyMode struct {
	env      *environment
	node     *node.Node
	store    *store
	audits   fileAudits
	programs *keyPrograms
	gateway  gateway
	queries  *keyquery.Server
	endTrial func()
}

var errTrying = errors.New("the node is trying its programs")

func openPerKeyMode(env *environment) (mode, error) {
	store, err := openStore(env, nil, &localdirs.Config{Root: filepath.Join(env.config.Node.DataDir, localdirs.RootName)})
	if err != nil {
		return nil, err
	}
	m := &perKeyMode{env: env, store: store, audits: openFileAudits(env), endTrial: func() {}}
	env.checker.SetProblem(nil) // the programs of keys do not count for the node's health
	if m.triesFirst() {
		env.checker.SetProblem(errTrying)
	}
	m.programs, err = newKeyPrograms(env, store.state, m.audits)
	if err != nil {
		return nil, errors.Join(err, m.close(true))
	}
	return m, nil
}

func (m *perKeyMode) attachment() attachment { return m.programs.attach(m.store.attach(m.programs)) }

func (m *perKeyMode) start(node *node.Node) (http.Handler, error) {
	m.node = node
	m.store.changes.node = node
	m.audits.auditor.Start(node)
	listener, err := localport.Listen(m.env.config.StateListen)
	if err != nil {
		return nil, err
	}
	if err := m.programs.open(node, listener.Addr().String()); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	requests := m.programs.keeper.Requests
	m.env.forwarder.Programs = requests
	keepers := gate.Config{Keepers: []gate.Keeper{requests}, Failed: requests.NoteFailure} // no MoveGrace: each program gets its own
	m.gateway = openGateway(m.env, node, keepers, listener, localport.Config{Authenticate: requests.Local, CreateKey: m.programs.createFor})
	m.queries = keyquery.NewServer(node, keyquery.Databases{Store: m.store.state}, m.env.logger)
	router := router{m.env, node}
	_, guarded := m.gateway.handlers(router)
	return router.withInternal(m.internalRoutes(), guarded), nil
}

func (m *perKeyMode) internalRoutes() http.Handler {
	mux, state, keeper := http.NewServeMux(), m.store.state, m.programs.keeper
	mux.Handle("/", m.node.API.Handler())
	mux.Handle("POST "+keysql.Path, m.node.API.KeyHandler(m.queries.Serve))
	responder := stateroutes.Responder{Node: m.node, Logger: m.env.logger}
	programs := programroutes.Routes{Responder: responder, Store: state, Programs: keeper, Releases: m.programs.releases}
	programs.AddRoutes(mux)
	stateroutes.Details{Responder: responder, Store: state, Process: programs.Process}.AddRoutes(mux)
	stateroutes.Directories{Responder: responder, Store: state, Keeper: keeper, Awake: keeper.Awake, AllowsTextLinks: true}.AddRoutes(mux)
	stateroutes.Kept{Responder: responder, Warnings: m.audits.warnings, Keepers: []stateroutes.FileOwner{keeper}}.AddRoutes(mux)
	return mux
}

func (m *perKeyMode) run(ctx context.Context) {
	m.store.run(ctx, &m.env.running)
	if m.triesFirst() {
		m.beginTrial()
	}
}

func (m *perKeyMode) triesFirst() bool { return len(m.env.config.PerKey.TryFirst) > 0 }

// beginTrial tries the programs. Meanwhile the service counts as unhealthy, so the node does not register, and gets no slot.
func (m *perKeyMode) beginTrial() {
	ctx, cancel := context.WithCancel(context.Background())
	var trying sync.WaitGroup
	m.endTrial = func() {
		cancel()
		trying.Wait()
	}
	trying.Go(func() {
		err := m.node.FetchPrograms(ctx)
		if err == nil {
			err = m.programs.keeper.Trials.TryFirst(ctx)
		}
		if err == nil {
			m.env.checker.Pass()
		} else if ctx.Err() == nil {
			m.env.failure.Set(fmt.Errorf("%w: %w", ErrTrial, err))
		}
	})
}

func (m *perKeyMode) failures() failures { return m.store.withFailure(failures{}) }

func (m *perKeyMode) meters() meters {
	keeper := m.programs.keeper
	return meters{
		warnings: m.audits.warnings, audits: m.audits.auditor.Report, programs: keeper.Report,
		directories: func() (counts directoryCounts) {
			counts.replicated, counts.undone = keeper.Cuts()
			counts.evicted = uint64(keeper.Evictions.Load())
			return counts
		},
	}
}

func (m *perKeyMode) abandon() {
	m.programs.keeper.Abandon()
	m.store.changes.abandon()
}

func (m *perKeyMode) beforeLeave(ctx context.Context) {
	m.endTrial()
	m.store.erasures.cancel()
	m.audits.finish(ctx)
}

func (m *perKeyMode) afterLeave(ctx context.Context) {
	m.audits.auditor.Close()
	m.queries.Close()
	m.programs.keeper.Finish(ctx) // with the port open, so that replicas which stop too stay for the last writes
}

func (m *perKeyMode) afterRequests(ctx context.Context, began time.Time) error {
	m.gateway.closeGate(ctx)
	m.store.erasures.end()
	m.programs.keeper.Close()
	err := m.programs.keeper.CheckStops(began)
	m.node.Cluster.AwaitStoppingNodes(ctx)
	_ = m.gateway.local.Close()
	return err
}

// stopService does nothing: the programs have stopped in afterRequests, while they could still use the local port.
func (*perKeyMode) stopService(context.Context) {}

func (m *perKeyMode) close(isNodeClosed bool) error {
	if !isNodeClosed {
		return nil
	}
	m.audits.auditor.Close()
	m.audits.warnings.Close()
	return m.store.state.Close()
}
