package httpapi

import (
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/reach"
	"github.com/stead-io/stead/internal/site"
	"github.com/stead-io/stead/internal/slotclient"
)

const nodesPath = "/v1/nodes"

// nodeRoutes register nodes, take their beats, and show and change them.
type nodeRoutes struct {
	replica   Replica
	beats     Beats
	links     Links
	commands  *commandWriter
	registrar *registrar
	informed  *informedNodes
	archive   *archiveRoutes
	clocks    nodeClocks
	saveWaits saveWaits
	monitor   *reach.Monitor
	scheme    *site.Scheme
	members   *memberFeed
}

func (g *nodeRoutes) routes() []route {
	return []route{
		{"POST", nodesPath, onLeader, g.registerNode},
		{"GET", nodesPath, onLeaderOrStale, g.listNodes},
		{"GET", "/v1/nodes/{id}", onLeaderOrStale, g.showNode},
		{"PATCH", "/v1/nodes/{id}", onLeader, g.patchNode},
		{"DELETE", "/v1/nodes/{id}", onLeader, g.removeNode},
		{"POST", "/v1/nodes/{id}/beat", onLeaderNow, g.beatNode},
		{"POST", "/v1/nodes/{id}/drain", onLeader, g.drainNode},
		{"POST", "/v1/nodes/{id}/undrain", onLeader, g.undrainNode},
		{"POST", "/v1/nodes/{id}/evict", onLeader, g.evictNode},
		{"POST", "/v1/nodes/{id}/maintenance", onLeader, g.maintainNode},
	}
}

// show describes a node for the API.
func (g *nodeRoutes) show(node *ringstate.Node, shares slotShares, seesKeys bool) api.Node {
	shown := api.Node{
		Registration: node.Registration,
		Status:       node.Status, Draining: node.Draining,
		Registered: time.UnixMilli(node.Registered).UTC(), Since: time.UnixMilli(node.Since).UTC(),
		Slots: shares.held[node.Index], Lent: shares.lent[node.Registration.ID], Left: node.Left,
		Stopping: node.Status != api.NodeDown && g.beats.Stopping(node.Registration.ID),
		Unsteady: node.Status != api.NodeDown && node.Unsteady,
		CutOff:   node.CutOff,
	}
	shown.Lends = g.replica.State().Ring().WouldLend(node)
	shown.BrokenFrom, shown.Checking = g.links.LinksTo(node)
	shown.FlappingFrom = g.links.FlappingFrom(node)
	if node.Maintained(g.replica.State().Time()) {
		until := time.UnixMilli(node.Maintenance).UTC()
		shown.Maintenance = &until
	}
	if node.GoneSince != 0 {
		shown.GoneSince = time.UnixMilli(node.GoneSince).UTC()
	}
	if node.UnlistedSince != 0 {
		shown.UnlistedSince = time.UnixMilli(node.UnlistedSince).UTC()
	}
	if ago, load, known := g.beats.LastHeard(node.Registration.ID, time.Now()); known {
		rounded := api.Duration(ago.Round(time.Millisecond))
		shown.LastBeat, shown.Load = &rounded, load
	}
	shown.Unhealthy, shown.DisplacedBy = g.beats.Unhealthy(node, time.Now()), g.displacer(node, shown)
	if node.Registration.Check != nil {
		shown.FailedCheck = g.beats.FailedCheck(node)
	}
	if err := g.monitor.Silence(slotclient.PeerName(shown.ID, shown.Address)); err != nil {
		shown.Unreached = err.Error()
	}
	shown.Store, shown.DiskFull = g.beats.StoreOf(node), node.DiskFull
	shown.ClockAhead = g.clocks.ahead(node.Registration.ID, time.Now())
	shown.Moves = g.beats.MovesOf(node.Registration.ID, time.Now())
	if files := g.beats.FilesOf(node.Registration.ID); files != nil {
		shown.Files = &api.FileReport{Kinds: files.Kinds, Audit: files.Audit}
	}
	if !seesKeys {
		return nodeWithoutKeys(shown)
	}
	return shown
}

// displacer returns api.Node.DisplacedBy. It searches only for a node whose beats or checks arrive, because many others may be down.
func (g *nodeRoutes) displacer(node *ringstate.Node, shown api.Node) api.NodeID {
	silenceMax := shown.TTL
	if shown.Check != nil {
		silenceMax = api.Duration(shown.Check.GapMax())
	}
	if shown.LastBeat == nil || *shown.LastBeat > silenceMax {
		return ""
	}
	other := g.replica.State().Nodes.DisplacedBy(node)
	if other == nil {
		return ""
	}
	return other.Registration.ID
}

// slotShares has how many slots each node serves, and how many it has lent.
type slotShares struct {
	held map[ring.NodeIndex]int
	lent map[api.NodeID]int
}

func sharesOf(state *fsm.State) slotShares { return slotShares{state.Slots.Held(), state.Slots.Lent()} }

// listNodes answers GET /v1/nodes.
func (g *nodeRoutes) listNodes(w http.ResponseWriter, r *http.Request) error {
	if problem := refusePast(r.URL.Query(), "at"); problem != nil {
		return problem
	}
	page, problem := parseNodePage(r.URL.Query())
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, g.nodes(page, seesKeys(r)))
}

func (g *nodeRoutes) nodes(page nodePage, seesKeys bool) api.NodeList {
	state := g.replica.State()
	shares := sharesOf(state)
	nodes, total := page.of(state.Nodes.List())
	list := api.NodeList{Nodes: []api.Node{}, Version: state.Version(), Total: total, IsPartial: g.beats.ExpectsReports(time.Now())}
	for _, node := range nodes {
		list.Nodes = append(list.Nodes, g.show(node, shares, seesKeys))
	}
	return list
}

// showNode answers GET /v1/nodes/{id}.
func (g *nodeRoutes) showNode(w http.ResponseWriter, r *http.Request) error {
	state := g.replica.State()
	node := state.Nodes.Get(api.NodeID(r.PathValue("id")))
	if node == nil {
		return api.NewProblem(api.CodeNodeUnknown, "no node %s is registered", api.Truncate(r.PathValue("id")))
	}
	shown := g.show(node, sharesOf(state), seesKeys(r))
	if seesKeys(r) {
		shown.Files = g.beats.FilesOf(node.Registration.ID) // with their names, which may contain keys
	}
	return writeJSON(w, http.StatusOK, shown)
}

// beatNode answers POST /v1/nodes/{id}/beat.
func (g *nodeRoutes) beatNode(w http.ResponseWriter, r *http.Request) error {
	var beat api.Beat
	if problem := decodeLenient(r, &beat); problem != nil {
		return problem
	}
	limitMoves(beat.Moves)
	limitAlarms(beat.Alarms)
	if beat.Files != nil {
		*beat.Files = beat.Files.Limited()
	}
	if beat.Load != nil && beat.Load.Programs != nil {
		beat.Load.Programs.Failed.Limit()
		beat.Load.Programs.Unresponsive.Limit()
		beat.Load.Programs.Large.Limit()
		beat.Load.Programs.SaveWaits = api.SaveWaits{}.With(beat.Load.Programs.SaveWaits)
	}
	if beat.Links != nil {
		beat.Links.Lost = beat.Links.Lost[:min(len(beat.Links.Lost), api.LinksLostMax)]
		beat.Links.Unreached = api.LimitLinks(beat.Links.Unreached)
	}
	id := api.NodeID(r.PathValue("id"))
	if problem := g.beats.Beat(id, beat, time.Now()); problem != nil {
		return problem
	}
	if g.clocks.record(id, beat.Time, time.Now()); beat.Leaving {
		awaitState(r.Context(), g.replica, func(state *fsm.State) bool {
			node := state.Nodes.Get(id)
			return node == nil || node.Status == api.NodeDown
		})
	}
	state := g.replica.State()
	response := api.BeatResponse{Version: state.Version(), Level: state.Level, Restrictions: g.informed.exchange(state, id, beat)}
	response.Domains = len(state.Tenants().Domains().Hosts) > 0
	response.Scheme, response.Hosts = g.scheme.Heard(), hostsFor(state.Tenants().Domains(), beat.Hosts)
	response.Archive = g.archive.exchange(state, id, beat)
	if beat.Load != nil && beat.Load.Programs != nil {
		response.ShortDisks = g.beats.ShortDisks(id, time.Now())
		response.SaveWaits = g.saveWaits.exchange(beat.Load.Programs.SaveWaits)
	}
	response.Erasures = len(state.Tenants().ErasureTasks(id)) > 0
	if node := state.Nodes.Get(id); node != nil {
		response.Status = node.Status
	}
	if response.Status == api.NodeDown {
		response.Challenge = g.beats.NodeChallenge(id)
	}
	g.members.answerBeat(w, r, "node "+string(id))
	return writeJSON(w, http.StatusOK, response)
}

// hostsFor returns the listed hosts for a node that has another revision of them, or nil.
func hostsFor(table *tenants.Domains, has *api.Version) *api.KeyHosts {
	if has == nil || *has == table.Revision {
		return nil
	}
	hosts := &api.KeyHosts{Revision: table.Revision, ByKey: make(map[string]string)}
	for _, listed := range table.Hosts {
		if hosts.ByKey[listed.Key] == "" && !strings.HasPrefix(listed.Host, "*") {
			hosts.ByKey[listed.Key] = listed.Host
		}
	}
	return hosts
}
