package nodesvc

import (
	"context"
	"net/http"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/archiving/replay"
	"github.com/stead-io/stead/nodesvc/internal/keypast"
)

// keyRestorer shows the past of keys whose slots this node serves, plans their restores, and applies those.
type keyRestorer struct {
	keyChanger
	places  chan struct{} // has a token for each plan or restore in progress
	planned *plannedReads
	running sync.Map // has the ids of the restores in progress
}

func newKeyRestorer(n *Node) *keyRestorer {
	k := &keyRestorer{keyChanger: keyChanger{n}, places: make(chan struct{}, copiesMax), planned: &n.archive.planned}
	n.archive.observe(k.planned.dropOutdated)
	return k
}

func (k *keyRestorer) routes() []keyRoute {
	return []keyRoute{
		{method: http.MethodPost, name: keychange.HistoryName, serve: k.serveHistory},
		{method: http.MethodPost, name: keychange.PlanName, serve: k.servePlan},
		{method: http.MethodPost, name: keychange.RestoreName, serve: k.serveRestore},
	}
}

// restoring is what the work on one request needs.
type restoring struct {
	*keyRestorer
	opened  *openedSlots
	service Keyed
	ordered *orderedArchive
	report  *changeReport
	pool    *replay.Pool
}

// newRestoring returns an error unless the node can restore keys.
func (n *Node) newRestoring() (work restoring, err error) {
	ordered, problem := n.archive.require()
	if problem != nil {
		return work, problem
	}
	if _, canReplay := n.slots.service.(Replayer); !canReplay {
		return work, keypast.Whole()
	}
	work = restoring{keyRestorer: &keyRestorer{keyChanger: keyChanger{n}}, ordered: ordered}
	if work.opened, work.service, problem = n.slots.keyed(); problem != nil {
		return work, problem
	}
	return work, nil
}

// restoreID returns a request id for a restore of a key. Nodes below api.RecoveryLevel know only those that the archive's key has signed.
func (r *restoring) restoreID(key []byte, seed string) string {
	if r.node.Level() < api.RecoveryLevel {
		return r.ordered.key.RestoreID(key, seed)
	}
	return r.ordered.key.ForRestores(r.node.View().Settings).RestoreID(key, seed)
}

// begin decodes a request, unless the node cannot restore keys.
func (k *keyRestorer) begin(w http.ResponseWriter, r *http.Request, request any) (work restoring, err error) {
	if work, err = k.node.newRestoring(); err == nil {
		work.keyRestorer = k
		_, _, err = k.read(w, r, request)
	}
	return work, err
}

// respond calls run when it is its turn, and responds with its progress and its result.
func (r *restoring) respond(ctx context.Context, w http.ResponseWriter, run func(context.Context) (any, error)) {
	reportChange(w, func(report *changeReport) (any, error) {
		release, err := report.awaitPlace(ctx, r.places, "waiting for other restores")
		if err != nil {
			return nil, err
		}
		defer release()
		r.report, r.pool = report, r.node.newPool()
		defer r.pool.Close()
		return run(ctx)
	})
}

// readNow uploads the latest changes of a key's slot, and reads the archive.
func (r *restoring) readNow(ctx context.Context, key []byte) (past keypast.Key, behind string, err error) {
	slot := r.node.View().Slot(key)
	f := r.node.archive.flushBriefly(ctx, r.ordered, slot)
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
	if err := k.node.Read(r.Context(), key, func() error { return nil }); err != nil {
		return err
	}
	reportChange(w, func(*changeReport) (any, error) {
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
