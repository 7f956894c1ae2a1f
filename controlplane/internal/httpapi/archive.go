package httpapi

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/archivewatch"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/archives"
)

// archiveTextMax is how many bytes of a node's text about the archive are kept.
const archiveTextMax = 500

// archiveRoutes show the archive, hand the nodes their orders, and serve the archiver.
type archiveRoutes struct {
	replica  Replica
	proposer Proposer
	logger   *slog.Logger

	watch   archivewatch.Watch
	drilled chan struct{} // has a token after a beat with a new drill
}

func (g *archiveRoutes) routes() []route {
	return []route{
		{"GET", "/v1/archive", onLeaderOrStale, g.showArchive},
		{"POST", "/v1/backups", onLeader, g.recordBackup},
		{"POST", "/v1/nodes/{id}/archive/term", onLeader, g.beginTerm},
		{"POST", "/v1/nodes/{id}/archive/commit", onLeader, g.commit},
		{"GET", "/v1/nodes/{id}/archive/snapshot", onLeader, g.snapshot},
	}
}

func (g *archiveRoutes) view(seesKeys bool) archivewatch.View {
	return archivewatch.View{Term: g.replica.Term(), IsLeader: g.replica.IsLeader(), SeesKeys: seesKeys, Now: time.Now()}
}

func (g *archiveRoutes) status(seesKeys bool) api.ArchiveStatus {
	state := g.replica.State()
	if state.Archives.Current == nil {
		return g.watch.Status(state, archivewatch.View{})
	}
	return g.watch.Status(state, g.view(seesKeys))
}

// showArchive answers GET /v1/archive.
func (g *archiveRoutes) showArchive(w http.ResponseWriter, r *http.Request) error {
	return writeJSON(w, http.StatusOK, g.status(seesKeys(r)))
}

// exchange records what a beat says about the archive, and returns the node's order.
func (g *archiveRoutes) exchange(state *fsm.State, id api.NodeID, beat api.Beat) *api.ArchiveOrder {
	if state.Archives.Current == nil {
		return nil
	}
	if report := beat.Archive; report != nil {
		limitArchiveTexts(&report.KeyID, &report.Archive, &report.Problem, &report.ArchiverProblem, &report.NewestKeyID, &report.Lifecycle)
		if report.Drill != nil {
			limitArchiveTexts(&report.Drill.Problem)
		}
	}
	order := g.watch.Exchange(state, g.replica.Term(), id, beat, time.Now())
	if archivewatch.HasNewDrill(state, id, beat.Archive) {
		select {
		case g.drilled <- struct{}{}:
		default:
		}
	}
	return order
}

func limitArchiveTexts(texts ...*string) {
	for _, text := range texts {
		*text = strings.ToValidUTF8(strings.ReplaceAll((*text)[:min(len(*text), archiveTextMax)], "\n", "; "), "")
	}
}

// recordDrills puts new drills into the state, so that no beat waits for the log. After a failure, the next beat asks again.
func (g *archiveRoutes) recordDrills(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.drilled:
		}
		for _, command := range g.watch.NewDrills(g.replica.State()) {
			if _, err := g.proposer.Propose(ctx, fsm.By("node "+string(command.Node)), command); err != nil {
				g.logger.Debug("cannot record a drill", "node", command.Node, "error", err)
				break
			}
		}
	}
}

// recordBackup answers POST /v1/backups.
func (g *archiveRoutes) recordBackup(w http.ResponseWriter, r *http.Request) error {
	if problem := decodeStrict(r, &struct{}{}); problem != nil {
		return problem
	}
	return g.proposeAndRespond(w, r, fsm.By(actor(r)), archives.RecordBackup{})
}

// proposeAndRespond is for commands that can be repeated. Their results are not stored, where they would displace those of operators.
func (g *archiveRoutes) proposeAndRespond(w http.ResponseWriter, r *http.Request, origin fsm.Origin, command fsm.Command) error {
	result, err := g.proposer.Propose(r.Context(), origin, command)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Change: result.Change, Version: result.Version})
}

// checkArchiver refuses a node that has neither the archiver's order nor, if that is enough, the current term.
func (g *archiveRoutes) checkArchiver(id api.NodeID, termIsEnough bool) *api.Problem {
	state := g.replica.State()
	if a := state.Archives.Current; a != nil && (termIsEnough && a.Archiver == id || g.watch.IsArchiver(state, g.replica.Term(), id, time.Now())) {
		return nil
	}
	return api.NewProblem(api.CodeConflict, "node %s is not the archiver", api.Truncate(string(id)))
}

// beginTerm answers POST /v1/nodes/{id}/archive/term.
func (g *archiveRoutes) beginTerm(w http.ResponseWriter, r *http.Request) error {
	var asked api.ArchiveTermRequest
	if problem := decodeLenient(r, &asked); problem != nil {
		return problem
	}
	id := api.NodeID(r.PathValue("id"))
	if problem := g.checkArchiver(id, false); problem != nil {
		return problem
	}
	result, err := g.proposer.Propose(r.Context(), fsm.By("node "+string(id)), archives.BeginArchiveTerm{Archive: asked.Archive, Node: id})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, result.Term)
}

// commit answers POST /v1/nodes/{id}/archive/commit.
func (g *archiveRoutes) commit(w http.ResponseWriter, r *http.Request) error {
	var command archives.CommitArchive
	if problem := decodeLenient(r, &command.ArchiveCommit); problem != nil {
		return problem
	}
	summary, id := &command.Summary, api.NodeID(r.PathValue("id"))
	if len(summary.Gaps) > api.ArchiveListMax || len(summary.Faults) > api.ArchiveListMax || len(command.Erased) > api.ErasuresMax {
		return api.NewProblem(api.CodeInvalid, "a commit has at most %d gaps, as many faults, and %d erasures", api.ArchiveListMax, api.ErasuresMax)
	}
	if len(command.Catalog.Name) > archiveTextMax {
		return api.NewProblem(api.CodeInvalid, "it has more than %d bytes", archiveTextMax).InField("catalog.name")
	}
	if problem := g.checkArchiver(id, true); problem != nil {
		return problem
	}
	for i := range summary.Gaps {
		limitArchiveTexts(&summary.Gaps[i].Reason)
	}
	for i := range summary.Faults {
		limitArchiveTexts(&summary.Faults[i])
	}
	for i := range command.Erased {
		limitArchiveTexts(&command.Erased[i].Remains)
	}
	return g.proposeAndRespond(w, r, fsm.By("node "+string(id)), command)
}

// snapshot answers GET /v1/nodes/{id}/archive/snapshot.
func (g *archiveRoutes) snapshot(w http.ResponseWriter, r *http.Request) error {
	if problem := g.checkArchiver(api.NodeID(r.PathValue("id")), true); problem != nil {
		return problem
	}
	var encoded bytes.Buffer
	if err := g.replica.State().ForArchive().Encode(&encoded); err != nil {
		return err
	}
	w.Header().Set("Content-Type", contentType(api.TypeSnapshot))
	w.Header().Set("Content-Length", strconv.Itoa(encoded.Len()))
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write(encoded.Bytes()) // the client may have disconnected
	return nil
}

// erasurePatience is how long an erasure counts as running although the archive has a problem.
const erasurePatience = 10 * time.Second

// explainErasure adds why an erasure waits for the archive, if that has a problem. Unless nodes still work on it, it then is waiting.
func (g *archiveRoutes) explainErasure(r *http.Request, e *api.Erasure) {
	if !e.AwaitsArchive || time.Since(e.Since) < erasurePatience {
		return
	}
	e.ArchiveProblem = g.watch.Obstacle(g.replica.State(), e.Slot, g.view(seesKeys(r)))
	if e.ArchiveProblem != "" && !slices.ContainsFunc(e.Pending, func(n api.ErasureNode) bool { return !n.Down }) {
		e.Status = api.ErasureWaiting
	}
}
