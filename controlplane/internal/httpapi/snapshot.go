package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

const (
	snapshotPath = "/v1/snapshot"
	reportPath   = "/v1/nodes/{id}/report"
	// slotReportPath replaces reportPath in clusters whose slots have more than a primary.
	slotReportPath = "/v1/nodes/{id}/slots"

	// snapshotMax is the maximum size of a snapshot to restore, in bytes: several times that of 2^16 slots with 32 MiB of history.
	// Limit (cluster): the snapshot of one service that is sent to the control API.
	snapshotMax = 256 << 20
	// reportMax is the maximum size of a node's report, in bytes. 2^16 slots and 65,535 nodes fit.
	// Limit (cluster): the report that a node sends after a restore.
	reportMax = 32 << 20
	// snapshotTimeout is how long the transfer of a snapshot may take.
	snapshotTimeout = 5 * time.Minute
	// decodersMax is how many snapshots and reports are in memory at the same time. Further requests wait.
	decodersMax = 4
)

// responseTimeout is how long writing a route's response may take.
func responseTimeout(path string) time.Duration {
	if path == snapshotPath {
		return snapshotTimeout
	}
	return responseWriteTimeout
}

// withoutTimeout returns a copy of a client without its timeout.
func withoutTimeout(client *http.Client) *http.Client {
	if client == nil {
		return nil // this member never forwards requests
	}
	unbounded := *client
	unbounded.Timeout = 0
	return &unbounded
}

// forwardStream forwards a snapshot to the leader while it is received, without keeping it in memory.
func (f *forwarder) forwardStream(w http.ResponseWriter, r *http.Request, base string) error {
	ctx, cancel := context.WithTimeout(r.Context(), snapshotTimeout)
	defer cancel()
	if r.ContentLength == 0 {
		return f.send(w, r.WithContext(ctx), f.noTimeout, base, http.NoBody, 0)
	}
	return f.send(w, r.WithContext(ctx), f.noTimeout, base, r.Body, r.ContentLength)
}

// snapshotRoutes save and restore snapshots of the control plane, and take the nodes' reports after a restore.
type snapshotRoutes struct {
	server   *Server
	replica  Replica
	proposer Proposer
	commands *commandWriter
	decoders chan struct{} // has one element for each large body in memory
}

func (g *snapshotRoutes) routes() []route {
	return []route{
		{"GET", snapshotPath, onLeaderOrStale, g.saveSnapshot},
		{"PUT", snapshotPath, onLeader, g.restoreSnapshot},
		{"POST", reportPath, onLeaderNow, g.reportNode},
		{"POST", slotReportPath, onLeaderNow, g.reportSlots},
	}
}

// acquireDecoder waits until another large body may be in memory. The caller must call release afterwards.
func (g *snapshotRoutes) acquireDecoder(ctx context.Context) (release func(), problem *api.Problem) {
	select {
	case g.decoders <- struct{}{}:
		return func() { <-g.decoders }, nil
	case <-ctx.Done():
		return nil, api.NewProblem(api.CodeOverloaded, "%d large requests are already being processed", decodersMax)
	}
}

// saveSnapshot answers GET /v1/snapshot.
func (g *snapshotRoutes) saveSnapshot(w http.ResponseWriter, r *http.Request) error {
	all, problem := isAboutAll(r)
	if problem != nil {
		return problem
	}
	if r.URL.Query().Get("consistency") != "stale" {
		if err := g.replica.Linearize(r.Context()); err != nil {
			return err
		}
	}
	release, problem := g.acquireDecoder(r.Context())
	if problem != nil {
		return problem
	}
	defer release()
	state := g.replica.State()
	encode := state.Alone().Encode
	if cluster := g.server.services.Cluster(); all {
		state, encode = cluster.First(), cluster.Encode
	}
	var encoded bytes.Buffer
	if err := encode(&encoded); err != nil {
		return err
	}
	header := w.Header()
	header.Set("Content-Type", contentType(api.TypeSnapshot))
	header.Set("Content-Length", strconv.Itoa(encoded.Len()))
	header.Set("Cache-Control", "no-store")
	header.Set(api.HeaderCluster, string(state.Cluster))
	header.Set(api.HeaderGeneration, strconv.FormatUint(state.Generation, 10))
	header.Set(api.HeaderVersion, state.Version().String())
	header.Set(api.HeaderIndex, strconv.FormatUint(state.Index, 10))
	_, _ = w.Write(encoded.Bytes()) // the client may have disconnected
	return nil
}

// restoreSnapshot answers PUT /v1/snapshot.
func (g *snapshotRoutes) restoreSnapshot(w http.ResponseWriter, r *http.Request) error {
	all, problem := isAboutAll(r)
	if problem != nil {
		return problem
	}
	force := r.URL.Query().Get("force")
	if force != "" && force != "other-cluster" && force != "new-cluster" {
		return api.NewProblem(api.CodeInvalid, "%q is neither other-cluster nor new-cluster", api.Truncate(force)).InField("force")
	}
	release, problem := g.acquireDecoder(r.Context())
	if problem != nil {
		return problem
	}
	defer release()
	from, problem := readSnapshot(r)
	if problem != nil {
		return problem
	}
	if len(from.Added()) > 0 && all && force != "new-cluster" {
		return g.restoreAll(w, r, from, force != "")
	}
	state, problem := g.ownPart(from)
	switch {
	case problem != nil:
		return problem
	case force == "new-cluster":
		return g.rebuild(w, r, state)
	}
	before := g.replica.State()
	changed, err := g.proposer.Restore(r.Context(), actor(r), state, force != "")
	if err != nil {
		return err
	}
	changed.Note = joinNotes(changed.Note, slotCountNote(before, state))
	return writeJSON(w, http.StatusOK, changed)
}

// isAboutAll reports whether a request for a snapshot is about all services, and not only about the one whose API it uses.
func isAboutAll(r *http.Request) (bool, *api.Problem) {
	scope := r.URL.Query().Get("scope")
	if scope != "" && scope != "service" {
		return false, api.NewProblem(api.CodeInvalid, "%q is not service", api.Truncate(scope)).InField("scope")
	}
	return !hasChosen(r) && scope == "", nil
}

// readSnapshot reads the body of a restore.
func readSnapshot(r *http.Request) (*fsm.Cluster, *api.Problem) {
	body := bufio.NewReader(r.Body)
	var source io.Reader = body
	if !fsm.HasSeveral(body) {
		source = http.MaxBytesReader(nil, io.NopCloser(body), snapshotMax)
	}
	from, err := fsm.DecodeCluster(source)
	if tooLarge, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		return nil, api.NewProblem(api.CodeTooLarge, "the snapshot exceeds %d bytes", tooLarge.Limit)
	}
	if err != nil {
		return nil, api.NewProblem(api.CodeSnapshotDamaged, "%v", err).WithNext("check it with: stead snapshot inspect FILE")
	}
	if level := from.First().Level; level > api.LevelSupported {
		return nil, api.NewProblem(api.CodeUnsupported, "the snapshot is of level %d, this version supports %d", level, api.LevelSupported)
	}
	return from, nil
}

// rebuild answers PUT /v1/snapshot?force=new-cluster.
func (g *snapshotRoutes) rebuild(w http.ResponseWriter, r *http.Request, from *fsm.State) error {
	packed, err := fsm.NewRestore(from, false)
	if err != nil {
		return err
	}
	before := g.replica.State()
	result, err := g.commands.propose(w, r, fsm.Rebuild{Snapshot: packed.Snapshot})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Change: result.Change, Version: result.Version, Note: slotCountNote(before, from)})
}

// slotCountNote says that a snapshot has changed the number of slots, if it has. Nodes store their state by slot, so a restore cannot
// keep the cluster's number.
func slotCountNote(before, restored *fsm.State) string {
	if before.Slots.Count() == restored.Slots.Count() {
		return ""
	}
	return fmt.Sprintf("the cluster now has the snapshot's %d slots instead of %d", restored.Slots.Count(), before.Slots.Count())
}

// reportNode answers POST /v1/nodes/{id}/report. The body is the last ring of an earlier generation that the node used, in its
// binary form, or empty if it never had one.
func (g *snapshotRoutes) reportNode(w http.ResponseWriter, r *http.Request) error {
	release, problem := g.acquireDecoder(r.Context())
	if problem != nil {
		return problem
	}
	defer release()
	body, problem := wholeBody(r)
	if problem != nil {
		return problem
	}
	state := g.replica.State()
	table, problem := reportedTable(state, body)
	if problem != nil {
		return problem
	}
	session := api.SessionID(r.URL.Query().Get("session"))
	return g.proposeReport(w, r, state, state.Ring().ReportOf(api.NodeID(r.PathValue("id")), session, table))
}

// reportSlots answers POST /v1/nodes/{id}/slots. The body holds the slot configurations that the node's store had in an earlier
// generation.
func (g *snapshotRoutes) reportSlots(w http.ResponseWriter, r *http.Request) error {
	release, problem := g.acquireDecoder(r.Context())
	if problem != nil {
		return problem
	}
	defer release()
	var asked api.SlotReport
	if problem := decodeLenient(r, &asked); problem != nil {
		return problem
	}
	state := g.replica.State()
	report := state.Ring().ReportOfConfigs(api.NodeID(r.PathValue("id")), asked.Session, api.Version{}, asked.Slots)
	return g.proposeReport(w, r, state, report)
}

// proposeReport proposes a report if the cluster is waiting for reports.
func (g *snapshotRoutes) proposeReport(w http.ResponseWriter, r *http.Request, state *fsm.State, report ringstate.Report) error {
	if !state.Ring().InRecovery() {
		return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: state.Version(), Note: "no report is expected"})
	}
	result, err := g.commands.proposeFor(w, r, "node "+r.PathValue("id"), report)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Change: result.Change, Version: result.Version, Note: result.Note})
}

func reportedTable(state *fsm.State, body []byte) (*ring.Table, *api.Problem) {
	if len(body) == 0 {
		return nil, nil
	}
	view, err := ring.DecodeView(body)
	switch {
	case err != nil:
		return nil, api.NewProblem(api.CodeInvalid, "%v", err)
	case view.Table.Cluster != state.Cluster:
		return nil, api.NewProblem(api.CodeWrongCluster, "the reported ring belongs to cluster %s, this is %s", view.Table.Cluster, state.Cluster)
	case view.Settings.SlotBits != state.Settings.SlotBits:
		return nil, api.NewProblem(api.CodeRingGeometry, "the reported ring has 2^%d slots, not 2^%d", view.Settings.SlotBits, state.Settings.SlotBits)
	}
	return view.Table, nil
}
