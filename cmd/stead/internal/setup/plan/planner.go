package plan

import (
	"errors"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// planner puts the steps of a plan in their order. Its parts each follow one aspect of the cluster through the steps so far. Each service
// has a planner, and that of the first also takes care of the machines, the members and the proxies.
type planner struct {
	in        *Input
	plan      *Plan
	installer *installer
	quorum    *quorum
	settings  *clusterSettings
	survey    *Step      // prints the service's programs that work; nil: nodes try none
	services  []*planner // only the first has them, and begins them
}

func newPlanner(in *Input, plan *Plan) *planner {
	i := &installer{in: in, plan: plan, prepared: map[string]bool{}}
	q := &quorum{in: in, plan: plan, installer: i}
	var services []*planner
	for _, service := range in.services() {
		settings := &clusterSettings{in: service, plan: plan, quorum: q}
		if service.Cluster != nil {
			settings.replicas, settings.isAuto = service.Cluster.Settings.Replicas, service.Cluster.Settings.AutoReplicas
		}
		services = append(services, &planner{in: service, plan: plan, installer: i, quorum: q, settings: settings})
	}
	services[0].services = services
	return services[0]
}

// Make returns the plan, or why nothing may be changed.
func Make(in Input) (Plan, error) {
	plan := &Plan{Stage: StageLast, Members: in.chooseMembers()}
	p := newPlanner(&in, plan)
	problems := []error{p.inspect()}
	givesUp := in.Cluster != nil && in.Recovers && slices.ContainsFunc(in.services(), (*Input).needsGivingUp)
	if in.Cluster != nil && !givesUp {
		problems = append(problems, in.checkIdentity(), in.checkDropped())
		each(p.services, func(service *planner) { problems = append(problems, service.in.blame(service.in.checkService())) })
	}
	if err := errors.Join(problems...); err != nil {
		return Plan{}, err
	}
	h := history{in: &in, plan: plan, wishes: in.wishes(), dropped: in.dropped()}
	h.listChanges()
	h.listUntried()
	h.checkBuilds()
	p.installer.updateCA()
	err := p.addSteps(givesUp)
	return *plan, err
}

func (p *planner) addSteps(givesUp bool) error {
	started := filter(p.in.all(), func(name string) bool { return p.in.Facts[name].HasMember() })
	hasLostMembers := len(p.in.holders()) > 0 && (len(started) == 0 || p.in.lacksMajority(started) && !p.in.Rebuilds)
	switch {
	case p.in.Cluster != nil:
		p.quorum.voters = filter(p.in.all(), p.in.Cluster.votes)
		if givesUp {
			return p.giveUp()
		}
		each(p.services, (*planner).checkBucket)
	case hasLostMembers && p.in.Recovers:
		return p.recoverMembers(started)
	case hasLostMembers && len(started) == 0:
		return errors.New("the machines have the data of nodes, but of no member: bring the members back; " + recoverAdvice)
	case len(started) > 0:
		p.quorum.reviveMembers(started)
		if hasLostMembers {
			p.plan.note("too few machines have a member to elect a leader: bring the others back; %s", recoverAdvice)
		}
		return nil
	case p.in.WasFounded && !p.in.Rebuilds:
		return errors.New("this cluster was founded, but no machine that responds has its data; if it is lost, --new-cluster founds an empty one")
	default:
		each(p.services, (*planner).checkBucket)
		p.found()
	}
	p.converge()
	return nil
}

// converge has the order of docs/operating/upgrades.md. New nodes come before restarts and removals, so that they serve meanwhile. New
// services come after the removals, because they need a level that a leaving machine may not support.
func (p *planner) converge() {
	isNew := func(service *planner) bool { return service.in.isNew() }
	existing := slices.DeleteFunc(slices.Clone(p.services[1:]), isNew)
	added := slices.DeleteFunc(slices.Clone(p.services[1:]), func(service *planner) bool { return !isNew(service) })
	p.installer.renewCertificates()
	p.removeLost()
	p.quorum.updateMembers()
	p.dismissLostProxies()
	p.retireDropped()
	p.installer.filterPorts()
	p.convergeNodes(p.updateProxies)
	each(existing, (*planner).convergeAdded)
	each(p.services, (*planner).leaveMachines)
	for _, m := range p.in.Leaving {
		p.remove(m)
	}
	p.installer.filterPorts()
	for _, m := range p.plan.Members { // they may have joined members that have left now
		p.quorum.updateMember(m, p.plan.Members)
	}
	p.raiseLevel()
	for _, service := range added {
		service.addService()
	}
	each(added, (*planner).convergeAdded)
	p.finish()
}

// convergeNodes starts and restarts the nodes of a service, and changes its settings. between adds the steps that precede the restarts.
func (p *planner) convergeNodes(between func()) {
	serving := filter(p.in.NodeMachines(), p.in.nodeServes)
	p.planSurvey(serving)
	p.startNodes()
	if wanted := p.settings.replicasWanted(); wanted > p.settings.replicas { // changeSettings makes the other changes
		p.settings.setReplicas(wanted)
	}
	lacksNodes := p.settings.replicas > len(p.in.NodeMachines())+len(filter(p.in.departing(), p.in.Cluster.isUp))
	if lacksNodes { // restarts wait for all replicas
		p.settings.changeSettings()
	}
	p.refill()
	between()
	for _, m := range serving {
		p.restartNode(m)
	}
	if !lacksNodes {
		p.settings.changeSettings()
	}
}

// finish adds the steps that need all processes. Routes come last, when their services can serve.
func (p *planner) finish() {
	if p.in.Rebuilds {
		p.plan.note("proxies and archive stay off: run stead archive rebuild or stead restore, and then stead setup apply")
	} else {
		p.settings.setAPIHost()
		each(p.services, func(service *planner) { service.settings.enableArchive() })
		p.installer.keepSnapshots()
		p.listTrials()
	}
	each(p.services, func(service *planner) {
		service.noteFailures()
		service.awaitSlots()
		service.deployImage()
	})
	if !p.in.Rebuilds {
		p.setRoutes()
	}
}

// awaitSlots waits for a service with nodes, if a step concerns it or the whole cluster.
func (p *planner) awaitSlots() {
	concerns := func(step Step) bool { return step.Service == p.in.Name }
	hasNodes := len(p.in.NodeMachines())+len(p.in.Servers) > 0
	if hasNodes && (slices.ContainsFunc(p.plan.Steps, concerns) || p.in.Cluster.Slots[api.SlotDegraded] > 0) {
		p.quorum.order("wait until all slots have their replicas", p.settings.awaitReplicas())
	}
}

// found starts one member. The others join it like any later member, so an interruption leaves no half-founded cluster.
func (p *planner) found() {
	first := p.plan.Members[0]
	p.in.Cluster, p.quorum.voters = &Cluster{}, []spec.Machine{first}
	p.settings.replicas, p.settings.isAuto = p.in.Replicas(api.Settings{})
	p.quorum.updateMember(first, p.quorum.voters)
	last := &p.plan.Steps[len(p.plan.Steps)-1]
	last.Title, last.Founds = first.Name+": found the cluster", true
}

// updateProxies begins with the proxies that do not run: if a setting has stopped one, it must not stop another.
func (p *planner) updateProxies() {
	if p.in.Rebuilds { // a rebuilt cluster has another id, which proxies would refuse
		return
	}
	for _, m := range failedFirst(p.in.Machines, func(name string) bool { return p.in.Facts[name].has("active", proxyUnit) }) {
		ready := Call("runs", proxyUnit) + p.quorum.ask("probe", "proxy", m.At(p.in.adminPort(spec.Proxy)))
		p.installer.update(m, process{role: "proxy", unit: proxyUnit, files: p.in.proxyFiles(m, p.plan.Members), ready: []string{ready}})
	}
}

func failedFirst(machines []spec.Machine, works func(name string) bool) []spec.Machine {
	return append(filter(machines, func(name string) bool { return !works(name) }), filter(machines, works)...)
}
