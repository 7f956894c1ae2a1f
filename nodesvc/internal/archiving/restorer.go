package archiving

import (
	"context"
	"net/http"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// keyRestorer shows the past of keys whose slots this node serves, plans their restores, and applies those.
type keyRestorer struct {
	agent   *Agent
	places  chan struct{} // has a token for each plan or restore in progress
	running sync.Map      // has the ids of the restores in progress
}

func newKeyRestorer(a *Agent) *keyRestorer {
	return &keyRestorer{agent: a, places: make(chan struct{}, keyops.CopiesMax)}
}

func (k *keyRestorer) routes() []endpoint.KeyRoute {
	return []endpoint.KeyRoute{
		{Method: http.MethodPost, Name: keychange.HistoryName, Serve: k.serveHistory},
		{Method: http.MethodPost, Name: keychange.PlanName, Serve: k.servePlan},
		{Method: http.MethodPost, Name: keychange.RestoreName, Serve: k.serveRestore},
	}
}

// restoring is what the work on one request needs.
type restoring struct {
	*keyRestorer
	opened  *keyops.Slots
	service keyops.Service
	ordered *orderedArchive
	report  *keyops.Report
	pool    *replay.Pool
}

// newRestoring returns an error unless the node can restore keys.
func (k *keyRestorer) newRestoring() (work restoring, err error) {
	ordered, problem := k.agent.require()
	if problem != nil {
		return work, problem
	}
	if !k.agent.replaysKeys() {
		return work, keypast.Whole()
	}
	work = restoring{keyRestorer: k, ordered: ordered}
	if work.opened, work.service, problem = k.agent.Keys.Open(); problem != nil {
		return work, problem
	}
	return work, nil
}

// restoreID returns a request id for a restore of a key.
func (r *restoring) restoreID(key []byte, seed string) string {
	return r.ordered.key.ForRestores(r.agent.Node.View().Settings).RestoreID(key, seed)
}

// begin decodes a request, unless the node cannot restore keys.
func (k *keyRestorer) begin(w http.ResponseWriter, r *http.Request, request any) (work restoring, err error) {
	if work, err = k.newRestoring(); err == nil {
		_, _, err = k.agent.Keys.ReadRequest(w, r, request)
	}
	return work, err
}

// respond calls run when it is its turn, and responds with its progress and its result.
func (r *restoring) respond(ctx context.Context, w http.ResponseWriter, run func(context.Context) (any, error)) {
	keyops.Respond(w, func(report *keyops.Report) (any, error) {
		release, err := report.AwaitPlace(ctx, r.places, "waiting for other restores")
		if err != nil {
			return nil, err
		}
		defer release()
		r.report, r.pool = report, r.agent.newPool()
		defer r.pool.Close()
		return run(ctx)
	})
}

// readNow uploads the latest changes of a key's slot, and reads the archive.
func (r *restoring) readNow(ctx context.Context, key []byte) (past keypast.Key, behind string, err error) {
	slot := r.agent.Node.View().Slot(key)
	f := r.agent.flushBriefly(ctx, r.ordered, slot)
	chain, err := newKeySet(key).read(ctx, r.ordered)
	if err != nil {
		return past, "", err
	}
	past = chain.Key(slot, key)
	_, behind = past.Head(f.at, f.err)
	return past, behind, nil
}

func (k *keyRestorer) serveHistory(w http.ResponseWriter, r *http.Request) error {
	var asked keychange.History
	work, err := k.begin(w, r, &asked)
	if err != nil {
		return err
	}
	key, problem := api.KeyDelete{Key: asked.Key}.Decode()
	if problem != nil {
		return problem
	}
	if err := k.agent.Node.Read(r.Context(), key, func() error { return nil }); err != nil {
		return err
	}
	keyops.Respond(w, func(*keyops.Report) (any, error) {
		past, behind, err := work.readNow(r.Context(), key)
		if err != nil {
			return nil, err
		}
		history, err := past.History(r.Context(), asked.ArchiveHistoryQuery, behind)
		if err != nil {
			return nil, keypast.ProblemOf(err)
		}
		return history, nil
	})
	return nil
}
