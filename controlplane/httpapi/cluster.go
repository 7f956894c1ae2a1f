package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/planner"
)

// showCluster answers GET /v1/cluster.
func (s *Server) showCluster(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, http.StatusOK, s.cluster())
}

func (s *Server) cluster() api.Cluster {
	state := s.control.State()
	cluster := api.Cluster{
		Cluster: state.Cluster, Settings: state.Settings, Version: state.Version(),
		Change: state.NewestChange(), Level: state.Level, Kinds: state.Kinds(),
		Leader: s.control.Leader(), Term: s.control.Term(), Members: s.control.Members(),
		Time: time.Now().UTC(),
	}
	for _, node := range state.Nodes() {
		switch node.Status {
		case api.NodeUp:
			cluster.Nodes.Up++
		case api.NodeSuspect:
			cluster.Nodes.Suspect++
		case api.NodeDown:
			cluster.Nodes.Down++
		}
		if node.Draining {
			cluster.Nodes.Draining++
		}
	}
	for slot := range state.SlotCount() {
		if held := state.Slot(ring.Slot(slot)); held.Primary == ring.NoNode && !held.Recovering() {
			cluster.Unassigned++
		}
	}
	cluster.Recovering = state.Recovering()
	cluster.Copies = state.CopiesNeeded()
	cluster.Slots = countSlots(state, cluster.Copies)
	cluster.Alarms = alarms(state)
	degraded, alarm := planner.Degraded(state, s.replace, cluster.Time)
	if cluster.Degraded = degraded; alarm {
		cluster.Alarms = append(cluster.Alarms, degraded.Summary)
	}
	cluster.Alarms = append(cluster.Alarms, s.control.Alarms(cluster.Time)...)
	return cluster
}

// alarms lists what an operator must decide. Held nodes are listed separately, because their changes may have left the history.
func alarms(state *fsm.State) []string {
	list := recoveryAlarms(state)
	listed := make(map[api.NodeID]bool)
	for _, change := range state.HeldChanges() {
		listed[change.Node] = true
		list = append(list, fmt.Sprintf(
			"change %d (%s) is held: too many nodes went down at once; `stead nodes drain %s` reassigns its slots", change.ID, change.API().Cause, change.Node))
	}
	list = append(list, undecidedAlarms(state)...)
	list = append(list, strandedAlarms(state)...)
	for _, node := range state.Nodes() {
		if id := node.Registration.ID; node.Held && !node.Draining && !listed[id] {
			list = append(list, fmt.Sprintf("node %s is held: too many nodes went down at once; `stead nodes drain %s` reassigns its slots", id, id))
		}
	}
	return list
}

// strandedSlots counts the stranded slots by the nodes that they wait for.
func strandedSlots(state *fsm.State) api.StrandedSlots {
	stranded := api.StrandedSlots{}
	for i := range state.SlotCount() {
		if slot := ring.Slot(i); state.SlotHealth(slot, 0) == api.SlotStranded {
			stranded.Add(state.SlotConfig(slot))
		}
	}
	return stranded
}

// setCluster answers PATCH /v1/cluster.
func (s *Server) setCluster(w http.ResponseWriter, r *http.Request) error {
	var patch api.SettingsPatch
	if problem := decodeStrict(r, &patch); problem != nil {
		return problem
	}
	if patch.Kind != nil {
		return s.setKind(w, r, patch)
	}
	settings := s.control.State().Settings
	if problem := checkFixed(patch, settings); problem != nil {
		return problem
	}
	if patch.Keys != nil {
		patch.Keys = api.StoredKeyRules(patch.Keys, settings.Keys)
		if _, problem := api.ParseKeyRules(patch.Keys); problem != nil {
			return problem
		}
	}
	changes := patch.Keys != nil || patch.NoKey != nil || patch.MinInSync != nil || patch.OnLastCopy != nil || patch.Direct != nil
	if alone := !changes && patch.Level == nil; patch.Replicas != nil && (alone || *patch.Replicas != settings.Replicas) {
		if !alone {
			return api.NewProblem(api.CodeInvalid, "change the number of replicas on its own, without other settings").InField("replicas")
		}
		return s.setReplicas(w, r, *patch.Replicas)
	}
	if patch.Level != nil && changes {
		return api.NewProblem(api.CodeInvalid, "change the level on its own, without other settings").InField("level")
	}
	response := api.ChangeResponse{Version: s.control.State().Version(), Note: "nothing to change"}
	if patch.Level != nil {
		if problem := s.checkLevel(*patch.Level); problem != nil {
			return problem
		}
		result, err := s.propose(w, r, fsm.Level{Level: *patch.Level})
		if err != nil {
			return err
		}
		response = api.ChangeResponse{Version: result.Version, Note: result.Note}
	}
	if changes {
		command := fsm.Settings{
			Keys: patch.Keys, Force: patch.Force, MinInSync: patch.MinInSync, OnLastCopy: patch.OnLastCopy, Direct: patch.Direct,
		}
		if patch.NoKey != nil {
			command.NoKey = *patch.NoKey
		}
		result, err := s.propose(w, r, command)
		if err != nil {
			return err
		}
		response = api.ChangeResponse{Change: result.Change, Version: result.Version, Note: s.withDirect(withExactSlash(result.Note, patch.Keys), patch.Direct)}
	}
	return writeJSON(w, http.StatusOK, response)
}

// withDirect adds to a note that direct has no effect, because clients can reach no node.
func (s *Server) withDirect(note string, direct *int64) string {
	isPublic := func(node *fsm.Node) bool { return node.Registration.PublicAddress != "" }
	if direct == nil || *direct == 0 || slices.ContainsFunc(s.control.State().Nodes(), isPublic) {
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

func joinNotes(note, more string) string {
	if note == "" {
		return more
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
	case patch.Replicas != nil && (*patch.Replicas < 1 || *patch.Replicas > api.ReplicasMax):
		return api.NewProblem(api.CodeInvalid, "%d is not between 1 and %d", *patch.Replicas, api.ReplicasMax).InField("replicas")
	case patch.NoKey != nil:
		return patch.NoKey.Validate()
	}
	return nil
}

// checkLevel refuses a level that some member does not support.
func (s *Server) checkLevel(level int) *api.Problem {
	for _, member := range s.control.Members() {
		if member.Level < level {
			return api.NewProblem(api.CodeUnsupported, "member %s supports levels up to %d", member.Name, member.Level).InField("level").
				WithNext("upgrade that member first")
		}
	}
	return nil
}

// transferLeader answers POST /v1/leader/transfer.
func (s *Server) transferLeader(w http.ResponseWriter, r *http.Request) error {
	var request api.LeaderTransfer
	if problem := decodeStrict(r, &request); problem != nil {
		return problem
	}
	if err := s.control.Transfer(request.To); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// beatProxy answers POST /v1/proxies/{id}/beat.
func (s *Server) beatProxy(w http.ResponseWriter, r *http.Request) error {
	id := api.ProxyID(r.PathValue("id"))
	if err := id.Validate(); err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("id")
	}
	var beat api.ProxyBeat
	if problem := decodeLenient(r, &beat); problem != nil {
		return problem
	}
	if err := api.ValidateAddress(beat.Address); err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("address")
	}
	if beat.Admin != "" {
		if err := api.ValidateAddress(beat.Admin); err != nil {
			return api.NewProblem(api.CodeInvalid, "%v", err).InField("admin")
		}
	}
	beat.Nack = api.Truncate(beat.Nack)
	beat.Troubles = api.LimitNodeErrors(beat.Troubles)
	limitFloating(&beat)
	limitTraffic(beat.Traffic, s.control.State())
	if problem := s.control.ProxyBeat(id, beat, time.Now()); problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, api.ProxyBeatResponse{Version: s.control.State().Version()})
}

// listProxies answers GET /v1/proxies.
func (s *Server) listProxies(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, http.StatusOK, s.proxies())
}

func (s *Server) proxies() api.ProxyList {
	now := time.Now()
	return api.ProxyList{Proxies: s.control.Proxies(now), Version: s.control.State().Version(), Time: now.UTC()}
}

// exchangePeers answers POST /v1/peers.
func (s *Server) exchangePeers(w http.ResponseWriter, r *http.Request) error {
	var message api.Peers
	if problem := decodeLenient(r, &message); problem != nil {
		return problem
	}
	if problem := checkSelf(r, transport.RoleMember, message.Self.Name); problem != nil {
		return problem
	}
	response, err := s.control.MergePeers(message, time.Now())
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, response)
}
