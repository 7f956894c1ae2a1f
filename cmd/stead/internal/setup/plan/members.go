package plan

import (
	"slices"
	"strconv"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// quorum follows which members vote. It adds the steps that change the members, and those that speak to them.
type quorum struct {
	in        *Input
	plan      *Plan
	installer *installer
	voters    []spec.Machine // after the steps so far
}

// order adds a step that concerns the whole cluster. A machine with a member runs it.
func (q *quorum) order(title string, scripts ...string) *Step {
	runners := append(filter(q.voters, func(name string) bool { return q.in.Facts[name].HasMember() }), q.plan.Members...)
	step := q.plan.add(runners[0], "", scripts...)
	step.Title = About(q.plan.service, title)
	return step
}

// ask returns a script that calls a function whose commands speak to the current members, about the current service.
func (q *quorum) ask(words ...string) string { return Choose(q.plan.service) + Ask(q.voters, words...) }

// Choose returns the line of a script after which commands are about a service. The first service needs none.
func Choose(service string) string {
	if service == "" {
		return ""
	}
	return Call("export", "STEAD_SERVICE="+service)
}

// Ask returns a script that calls a function whose commands speak to these members.
func Ask(members []spec.Machine, words ...string) string {
	return Call("export", "STEAD_CONTROL="+Addresses(members)) + Call(words...)
}

// reviveMembers repairs what may keep members from responding: expired certificates, wrong settings, stopped units. It leaves members
// alone that run and have worked.
func (q *quorum) reviveMembers(started []spec.Machine) {
	q.plan.Stage, q.voters = StageMembers, started
	q.plan.note("the cluster does not respond, so the rest of the plan follows when it does")
	q.installer.renewCertificates()
	join := started
	if q.in.WasFounded && !q.in.Rebuilds { // a member with an emptied directory must not found a second cluster
		join = filter(q.in.all(), func(name string) bool { return spec.Includes(started, name) || spec.Includes(q.plan.Members, name) })
	}
	for _, m := range started {
		if f := q.in.Facts[m.Name]; !f.has("active", controlUnit) || f.has("pending", mark(controlUnit, restart)) {
			ready := Call("runs", controlUnit) + Call("listens", m.Address, strconv.Itoa(PortControl))
			q.installer.update(m, process{role: "member", unit: controlUnit, files: q.in.memberFiles(m, join), ready: []string{ready}})
		}
	}
	q.order("wait until the members have a leader", q.ask("retry", "stead", "members"))
}

func (q *quorum) updateMembers() {
	votes := func(name string) bool { return spec.Includes(q.voters, name) }
	staying, join := filter(q.plan.Members, votes), q.plan.Members
	if len(staying) == 0 {
		join = slices.Concat(q.voters, q.plan.Members)
	}
	for _, m := range failedFirst(staying, q.in.memberServes) {
		q.updateMember(m, join)
	}
	for _, m := range filter(q.plan.Members, func(name string) bool { return !votes(name) }) {
		q.installer.update(m, process{role: "member", unit: controlUnit, files: q.in.memberFiles(m, join)})
		q.plan.add(m, "give the member a vote", Call("runs", controlUnit)+q.ask("retry", "stead", "members", "add", m.Name, "--timeout=5s"))
		q.voters = append(q.voters, m)
	}
}

// updateMember restarts a member that serves only while the others are ready.
func (q *quorum) updateMember(m spec.Machine, join []spec.Machine) {
	ready := Call("runs", controlUnit) + q.ask("probe", "member", m.At(PortControl))
	wanted := process{role: "member", unit: controlUnit, files: q.in.memberFiles(m, join), ready: []string{ready}}
	for _, other := range q.voters {
		if other.Name != m.Name && q.in.memberServes(m.Name) { // those that have moved were first
			wanted.before = append(wanted.before, q.ask("probe", "member", other.At(PortControl)))
		}
	}
	q.installer.update(m, wanted)
}

func (q *quorum) removeMember(m spec.Machine, title string) {
	script := q.ask("retry", "remove_member", m.Name)
	q.plan.Removes, q.voters = true, filter(q.voters, func(name string) bool { return name != m.Name })
	q.order(m.Name+": "+title, script)
}
