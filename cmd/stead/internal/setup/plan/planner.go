package plan

import (
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// planner puts the steps of a plan in their order. Its parts each follow one aspect of the cluster through the steps so far.
type planner struct {
	in        *Input
	plan      *Plan
	installer *installer
	quorum    *quorum
	settings  *clusterSettings
}

func newPlanner(in *Input, plan *Plan) *planner {
	i := &installer{in: in, plan: plan, prepared: map[string]bool{}}
	q := &quorum{in: in, plan: plan, installer: i}
	settings := &clusterSettings{in: in, plan: plan, quorum: q}
	i.hasSpareReplica = settings.hasSpareReplica
	return &planner{in: in, plan: plan, installer: i, quorum: q, settings: settings}
}

// Make returns the plan, or why nothing may be changed.
func Make(in Input) (Plan, error) {
	plan := &Plan{Stage: StageLast, Members: in.chooseMembers()}
	var problems []error
	for _, m := range in.Machines {
		problems = append(problems, inspect(&in, plan, m))
	}
	givesUp := in.Cluster != nil && in.Recovers && in.needsGivingUp()
	if in.Cluster != nil && !givesUp {
		problems = append(problems, in.checkIdentity(), in.checkSettings(), in.checkProcesses())
	}
	if err := errors.Join(problems...); err != nil {
		return Plan{}, err
	}
	h := history{in: &in, plan: plan, wishes: in.wishes()}
	h.listChanges()
	h.listUntried()
	h.checkBuilds()
	p := newPlanner(&in, plan)
	p.installer.updateCA()
	err := p.addSteps(givesUp)
	return *plan, err
}

func (p *planner) addSteps(givesUp bool) error {
	started := filter(p.in.all(), func(name string) bool { return p.in.Facts[name].HasMember() })
	hasLostMembers := len(p.in.survivors()) > 0 && (len(started) == 0 || p.in.lacksMajority(started) && !p.in.Rebuilds)
	switch {
	case p.in.Cluster != nil:
		p.quorum.voters = filter(p.in.all(), p.in.Cluster.votes)
		p.settings.replicas, p.settings.isAuto = p.in.Cluster.Settings.Replicas, p.in.Cluster.Settings.AutoReplicas
		if givesUp {
			return p.giveUp()
		}
		p.checkBucket()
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
		p.checkBucket()
		p.found()
	}
	p.converge()
	return nil
}

// converge has the order of docs/operating/upgrades.md. New nodes come before restarts and removals, so that they serve meanwhile.
func (p *planner) converge() {
	p.installer.renewCertificates()
	p.removeLost()
	p.quorum.updateMembers()
	serving := filter(p.in.Machines, p.in.nodeServes)
	p.planSurvey(serving)
	p.startNodes()
	if wanted := p.settings.replicasWanted(); wanted > p.settings.replicas { // changeSettings makes the other changes
		p.settings.setReplicas(wanted)
	}
	lacksNodes := p.settings.replicas > len(p.in.Machines)+len(filter(p.in.Leaving, p.in.Cluster.isUp))
	if lacksNodes { // restarts wait for all replicas
		p.settings.changeSettings()
	}
	p.refill()
	if !p.in.Rebuilds { // a rebuilt cluster has another id, which proxies would refuse
		p.updateProxies()
	}
	for _, m := range serving {
		p.restartNode(m)
	}
	if !lacksNodes {
		p.settings.changeSettings()
	}
	for _, m := range p.in.Leaving {
		p.remove(m)
	}
	for _, m := range p.plan.Members { // they may have joined members that have left now
		p.quorum.updateMember(m, p.plan.Members)
	}
	if p.in.Rebuilds {
		p.plan.note("proxies and archive stay off: run stead archive rebuild or stead restore, and then stead setup apply")
	} else {
		p.settings.setAPIHost()
		p.settings.enableArchive()
		p.installer.keepSnapshots()
		p.listTrials()
	}
	p.noteFailures()
	if len(p.plan.Steps) > 0 || p.in.Cluster.Slots[api.SlotDegraded] > 0 {
		p.quorum.order("wait until all slots have their replicas", p.settings.awaitReplicas())
	}
	p.deployImage()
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
	for _, m := range failedFirst(p.in.Machines, func(name string) bool { return p.in.Facts[name].has("active", proxyUnit) }) {
		ready := Call("runs", proxyUnit) + p.quorum.ask("probe", "proxy", m.At(p.in.adminPort(spec.Proxy)))
		p.installer.update(m, process{role: "proxy", unit: proxyUnit, files: p.in.proxyFiles(m, p.plan.Members), ready: []string{ready}})
	}
}

func failedFirst(machines []spec.Machine, works func(name string) bool) []spec.Machine {
	return append(filter(machines, func(name string) bool { return !works(name) }), filter(machines, works)...)
}
