package plan

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// removeLost frees the names and addresses of processes that will not return. A dead member would also count against the majority.
func (p *planner) removeLost() {
	for _, m := range p.in.all() {
		each(p.services, func(service *planner) {
			if service.in.hasLostNode(m.Name) {
				p.plan.Removes = true
				p.quorum.order(m.Name+": remove the lost node", p.quorum.ask("stead", "nodes", "remove", m.Name))
			}
		})
		if p.in.Cluster.member(m.Name) != nil && !p.in.Cluster.isAlive(m.Name) && (spec.Includes(p.in.Leaving, m.Name) || !p.in.Facts[m.Name].HasMember()) {
			p.quorum.removeMember(m, "remove the lost member")
		}
	}
}

// dismissLostProxies follows the update of the members. In a service without state, each drain would wait for such a proxy's last requests.
func (p *planner) dismissLostProxies() {
	if !slices.ContainsFunc(p.services, func(service *planner) bool { return service.in.Cluster.Settings.State == api.StateNone }) {
		return
	}
	for _, m := range filter(p.in.Leaving, func(name string) bool { return p.in.Facts[name] == nil }) {
		p.plan.Removes = true
		p.quorum.order(m.Name+": dismiss the lost proxy", p.quorum.ask("dismiss_proxy", m.Name))
	}
}

func (p *planner) node(m spec.Machine) process {
	unit := p.in.nodeUnit(m)
	return process{
		role: "node", unit: unit, files: p.in.nodeFiles(m, p.plan.Members, p.in.resolve(m)),
		ready:  []string{Call("runs", unit) + p.quorum.ask("probe", "node", m.Name)},
		survey: p.survey, hasSpare: p.settings.hasSpareReplica(),
	}
}

// startNodes starts the nodes that are new or have failed.
func (p *planner) startNodes() {
	if len(p.in.NodeMachines()) > 0 && len(p.in.Cluster.Kinds) > 0 && !slices.Contains(p.in.Cluster.Kinds, p.in.Kind()) {
		p.settings.set("kind=" + string(p.in.Kind()))
	}
	for _, m := range p.in.NodeMachines() {
		if node := p.in.Cluster.node(m.Name); node != nil && node.Draining {
			p.plan.note("node %s is drained; to give it slots again: stead nodes undrain %[1]s", m.Name)
		}
		p.notePlacement(m)
		wanted := p.node(m)
		if p.in.Cluster.node(m.Name) != nil && p.in.Cluster.Slots[api.SlotStranded]+p.in.Cluster.Slots[api.SlotRecovering] > 0 {
			wanted.survey = nil // keys are waiting for it, and a scratch key might wait too
		}
		if !p.in.nodeServes(m.Name) && !p.installer.update(m, wanted) {
			p.plan.add(m, "wait until the node is up", wanted.ready...)
		}
	}
}

// notePlacement says that zone and weight count only when a node first registers. Changing them moves slots, which an operator plans.
func (p *planner) notePlacement(m spec.Machine) {
	node, settings := p.in.Cluster.node(m.Name), p.in.Sections[spec.Node]
	if node == nil {
		return
	}
	if zone := cmp.Or(m.Zone, settings.Get("zone"), node.Zone); zone != node.Zone {
		p.plan.note("node %s keeps its zone until you run: stead ring plan --add %[1]s:zone=%s --apply", m.Name, zone)
	}
	if settings.Has("weight") && settings.Number("weight") != node.Weight {
		p.plan.note("node %s keeps its weight until you run: stead nodes weight %[1]s %s", m.Name, settings.Get("weight"))
	}
}

func (p *planner) restartNode(m spec.Machine) {
	wanted := p.node(m)
	wanted.before = []string{p.quorum.ask("may_restart", m.Name, strconv.Itoa(p.settings.replicas))}
	if p.in.Cluster.node(m.Name).Kind() == api.KindRooms && p.in.DrainTimeout > 0 {
		wanted.drain = p.quorum.ask("probe", "rooms", m.Name)
	}
	switch restarts := p.installer.update(m, wanted); {
	case restarts && wanted.drain != "":
		p.plan.note("each node is drained for at most %v (--drain-timeout), if another can take its slots; its restart ends the rooms that are left", p.in.DrainTimeout)
	case restarts && !p.settings.hasSpareReplica() && !p.in.Cluster.Settings.Cache:
		p.plan.note("slots have no spare replica, so their requests wait or fail while their node restarts")
	}
}

func (p *planner) drainScript(node string) string {
	return p.quorum.ask("retry", "timeout", "10", "stead", "nodes", "drain", node)
}

// removeNode takes the service's node off a machine, if it is up. removeLost has removed the others.
func (p *planner) removeNode(m spec.Machine) {
	if p.in.IsStatic() || !p.in.Cluster.isUp(m.Name) {
		return
	}
	p.plan.Removes = true
	p.plan.add(m, "move all slots away", p.drainScript(m.Name), p.settings.awaitReplicas()).Warns = true
	p.plan.add(m, "remove the node", Call("stop", p.in.nodeUnit(m))+p.quorum.ask("stead", "nodes", "remove", m.Name))
}

// leaveMachines takes the service off those that stay in the cluster, and are no longer among its own.
func (p *planner) leaveMachines() {
	for _, m := range filter(p.in.Machines, func(name string) bool { return !p.in.runsOn(name) }) {
		p.removeNode(m)
		f, paths := p.in.Facts[m.Name], []string{p.in.Directory()}
		if !p.in.IsAdded() {
			paths = []string{nodeSettingsPath, programSettingsPath, VariablesPath, ArchiveKeyPath, copiesDir}
		}
		hasUnit := f.digests[dropIn(p.in.nodeUnit(m), "").Path] != ""
		if hasUnit || p.in.hasNode(m.Name) || f.has("service", p.in.Name) {
			words := append([]string{"retire_node", instance(p.in.Name, m.Name)}, paths...)
			p.plan.add(m, "remove the node's settings and keys; the data stays in /var/lib/stead/removed-*", Call(words...))
			f.stop(p.in.nodeUnit(m))
		}
	}
}

// remove takes a machine out of all services and the cluster. removeLost has removed its processes that are down.
func (p *planner) remove(m spec.Machine) {
	each(p.services, func(service *planner) { service.removeNode(m) })
	if f := p.in.Facts[m.Name]; f != nil && f.has("active", proxyUnit) {
		p.plan.Removes = true
		p.plan.add(m, "stop the proxy", Call("stop", proxyUnit))
	}
	if p.in.Cluster.isAlive(m.Name) && p.in.Cluster.member(m.Name).Stage != api.StageUnlisted {
		p.quorum.removeMember(m, "remove the member")
	}
	if p.in.Facts[m.Name] == nil {
		p.plan.note("%s is gone; if it returns, erase it: it has data and valid certificates. If it was stolen, see docs/operating/security.md", m.Name)
	} else if p.in.Facts[m.Name].get("identity") != "" {
		p.plan.add(m, "remove settings and certificates; the data stays in /var/lib/stead/removed-*", Call("retire"))
	}
	if !slices.ContainsFunc(p.in.Machines, func(other spec.Machine) bool { return other.Address == m.Address }) {
		p.plan.note("the proxy of %s ends: your DNS or balancer must no longer have it", identity(m))
	}
}
