package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

// clusterRoutes show the cluster, and change its settings.
type clusterRoutes struct {
	replica  Replica
	members  Membership
	health   Health
	beats    Beats
	commands *commandWriter
	plans    *planRoutes
	services *serviceRoutes
	links    Links
	replace  planner.ReplaceTimes
}

func (g *clusterRoutes) routes() []route {
	return []route{
		{"GET", "/v1/cluster", onLeaderOrStale, g.showCluster},
		{"PATCH", "/v1/cluster", onLeader, g.setCluster},
	}
}

// showCluster answers GET /v1/cluster.
func (g *clusterRoutes) showCluster(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, http.StatusOK, g.cluster())
}

func (g *clusterRoutes) cluster() api.Cluster {
	state, first := g.replica.State(), g.services.server.first
	cluster := api.Cluster{
		Cluster: state.Cluster, Settings: state.Settings, Version: state.Version(),
		Change: state.History().NewestChange(), Level: state.Level, Kinds: state.Nodes.Kinds(),
		Leader: g.replica.Leader(), Term: g.replica.Term(), Members: g.members.Members(),
		Time: time.Now().UTC(), APIHosts: state.Tenants().Domains().APIHosts(),
		LevelHeld: fsm.IsLevelHeld(first.replica.State()), NextLevel: first.control.Beats.NextLevel(),
		Nodes: state.Nodes.CountByStatus(), Routes: state.Routes,
	}
	if all := g.services.server.services.Cluster().All(); len(all) > 1 {
		for _, service := range all {
			cluster.Services = append(cluster.Services, service.Settings.Service)
		}
	}
	for slot := range state.Slots.Count() {
		if held := state.Slots.At(ring.Slot(slot)); held.Primary == ring.NoNode && !held.Recovering() {
			cluster.Unassigned++
		}
	}
	cluster.Recovering = state.Slots.Recovering()
	cluster.Copies = state.Ring().CopiesNeeded()
	cluster.Slots = countSlots(state, cluster.Copies)
	cluster.Alarms = warnings(state)
	degraded, warning := planner.Degraded(state, g.replace, g.brokenPeers(state), cluster.Time)
	if cluster.Degraded = degraded; warning {
		cluster.Alarms = append(cluster.Alarms, degraded.Summary)
	}
	cluster.Alarms = append(cluster.Alarms, g.health.Alarms(cluster.Time)...)
	return cluster
}

// brokenPeers returns, for each node, the nodes that cannot connect to it.
func (g *clusterRoutes) brokenPeers(state *fsm.State) map[api.NodeID][]api.NodeID {
	found := make(map[api.NodeID][]api.NodeID)
	for _, node := range state.Nodes.List() {
		callers, _ := g.links.LinksTo(node)
		if len(callers.Nodes) > 0 {
			found[node.Registration.ID] = callers.Nodes
		}
	}
	return found
}

// strandedSlots counts the stranded slots by the nodes that they wait for.
func strandedSlots(state *fsm.State) api.StrandedSlots {
	stranded := api.StrandedSlots{}
	for i := range state.Slots.Count() {
		if slot := ring.Slot(i); state.Ring().SlotHealth(slot, 0) == api.SlotStranded {
			stranded.Add(state.Ring().SlotConfig(slot))
		}
	}
	return stranded
}

// setCluster answers PATCH /v1/cluster.
func (g *clusterRoutes) setCluster(w http.ResponseWriter, r *http.Request) error {
	var patch api.SettingsPatch
	if problem := decodeStrict(r, &patch); problem != nil {
		return problem
	}
	if patch.Routes != nil {
		return g.services.setRoutes(w, r, patch)
	}
	if patch.Kind != nil {
		return g.setKind(w, r, patch)
	}
	settings := g.replica.State().Settings
	if problem := checkFixed(patch, settings); problem != nil {
		return problem
	}
	if patch.Keys != nil && len(patch.Keys) == 0 && !settings.HasSessions() {
		return api.NewProblem(api.CodeInvalid, "1 to %d key rules are needed, not 0", api.KeyRulesMax).InField("keys")
	}
	if len(patch.Keys) > 0 {
		patch.Keys = api.StoredKeyRulesAt(g.replica.State().Level, patch.Keys, settings.Keys)
		if _, problem := api.ParseKeyRules(patch.Keys); problem != nil {
			return problem
		}
	}
	changes := patch.Keys != nil || patch.NoKey != nil || patch.MinInSync != nil || patch.OnLastCopy != nil || patch.Direct != nil ||
		patch.Balance != nil || patch.DiskMargin != nil || patch.Cache != nil || patch.Sessions != nil || patch.AutoReplicas || patch.AutoMinInSync
	alone := !changes && patch.Level == nil && patch.HoldLevel == nil
	if patch.Replicas != nil && (alone || *patch.Replicas != settings.Replicas || settings.AutoReplicas) {
		if !alone {
			return api.NewProblem(api.CodeInvalid, "change the number of replicas on its own, without other settings").InField("replicas")
		}
		return g.plans.setReplicas(w, r, *patch.Replicas)
	}
	switch {
	case patch.Level != nil && (changes || patch.HoldLevel != nil), patch.HoldLevel != nil && changes:
		return api.NewProblem(api.CodeInvalid, "change the level on its own, without other settings").InField("level")
	case patch.Level != nil:
		return g.setLevel(w, r, *patch.Level)
	case patch.HoldLevel != nil:
		return g.holdLevel(w, r, *patch.HoldLevel)
	case changes:
		return g.changeSettings(w, r, patch)
	default:
		return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: g.replica.State().Version(), Note: "nothing to change"})
	}
}

func (g *clusterRoutes) changeSettings(w http.ResponseWriter, r *http.Request, patch api.SettingsPatch) error {
	command := ringstate.Settings{
		Keys: patch.Keys, Force: patch.Force, MinInSync: patch.MinInSync, OnLastCopy: patch.OnLastCopy, Direct: patch.Direct,
		Balance: patch.Balance, DiskMargin: patch.DiskMargin, Cache: patch.Cache, AutoReplicas: patch.AutoReplicas, AutoMinInSync: patch.AutoMinInSync,
	}
	if patch.NoKey != nil {
		command.NoKey = *patch.NoKey
	}
	if patch.Sessions != nil {
		command.Sessions = patch.Sessions.OrOff()
	}
	if problem := ringstate.CheckSessionsLevel(command.Sessions, g.replica.State().Level); problem != nil { // an earlier member cannot read the command
		return problem
	}
	result, err := g.commands.propose(w, r, command)
	if err != nil {
		return err
	}
	note := withLiteralPlus(withExactSlash(result.Note, patch.Keys), patch.Keys)
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Change: result.Change, Version: result.Version, Note: g.withDirect(note, patch.Direct)})
}

// withDirect adds to a note that direct has no effect, because clients can reach no node.
func (g *clusterRoutes) withDirect(note string, direct *int64) string {
	isPublic := func(node *ringstate.Node) bool { return node.Registration.PublicAddress != "" }
	if direct == nil || *direct == 0 || slices.ContainsFunc(g.replica.State().Nodes.List(), isPublic) {
		return note
	}
	return joinNotes(note, "no node has a public address, so all bodies still go through the proxies")
}

// withExactSlash adds to a note that a rule keeps the meaning that it had in earlier versions.
func withExactSlash(note string, rules []string) string {
	i := slices.IndexFunc(rules, api.IsExactSlashRule)
	if i < 0 {
		return note
	}
	exact := fmt.Sprintf("%s was stored by an earlier version and matches only paths that end there; for everything below, add %s{rest...} after the other rules", rules[i], rules[i])
	return joinNotes(note, exact)
}

// withLiteralPlus adds to a note that a query rule does not read + as forms write it.
func withLiteralPlus(note string, rules []string) string {
	i := slices.IndexFunc(rules, api.IsLiteralPlusRule)
	if i < 0 {
		return note
	}
	return joinNotes(note, fmt.Sprintf("%s leaves + in a key as it is; %[1]s+space reads it as a space", rules[i]))
}

func joinNotes(note, more string) string {
	if note == "" || more == "" {
		return note + more
	}
	return note + "; " + more
}

// checkFixed refuses to change settings that were fixed when the cluster was founded.
func checkFixed(patch api.SettingsPatch, current api.Settings) *api.Problem {
	fixed := func(field string, wanted, has any) *api.Problem {
		return api.NewProblem(api.CodeSettingFixed, "it was fixed as %v when the cluster was founded, and cannot become %v", has, wanted).InField(field)
	}
	switch {
	case patch.Service != nil && *patch.Service != current.Service:
		return fixed("service", *patch.Service, current.Service)
	case patch.State != nil && *patch.State != current.State:
		return fixed("state", *patch.State, current.State)
	case patch.SlotBits != nil && *patch.SlotBits != current.SlotBits:
		return fixed("slot_bits", *patch.SlotBits, current.SlotBits)
	case patch.Groups != nil && *patch.Groups != current.Groups:
		return fixed("groups", *patch.Groups, current.Groups).WithNext("move the data to a new service with stead export and stead import --split")
	case patch.Replicas != nil && (*patch.Replicas < 1 || *patch.Replicas > api.ReplicasMax):
		return api.NewProblem(api.CodeInvalid, "%d is not between 1 and %d", *patch.Replicas, api.ReplicasMax).InField("replicas")
	case patch.Replicas != nil && patch.AutoReplicas, patch.MinInSync != nil && patch.AutoMinInSync:
		return api.NewProblem(api.CodeInvalid, "a setting is either a number or automatic")
	case patch.NoKey != nil:
		return patch.NoKey.Validate()
	}
	return nil
}
