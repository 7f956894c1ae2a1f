// Package plan decides which files the machines get, and which steps make them equal to stead.toml. It does no I/O.
//
// A plan follows only from what the machines and the cluster report, so an interrupted one is simply made again. A machine gets a new
// binary or setting just before the process that needs it restarts, so a bad one stops the plan at the first machine. No step deletes
// data, or forces what the control plane refuses.
package plan

import (
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// Library has the shell functions that scripts call.
//
//go:embed machine.sh
var Library string

// ExitAgain is the exit code of a script that waits for something. Its output says for what.
const ExitAgain = 75

// RenewBefore is how long before their end certificates are renewed.
const RenewBefore = 120 * 24 * time.Hour

// Package is what a machine installs.
type Package struct {
	Name, Digest string
	IsDeb        bool
	Content      []byte
}

// Input is all that a plan follows from.
type Input struct {
	*Layout
	Archive       api.ArchiveEnable // the section of that name
	ArchiveKeyIDs []string
	Packages      map[string]Package // by machine
	Leaving       []spec.Machine     // were applied once, and are no longer in the file
	Facts         map[string]*Facts  // by machine; nil for one that is leaving and gone. Make changes them
	Cluster       *Cluster           // nil if no member responds
	WasFounded    bool
	ClusterID     api.ClusterID // at the last apply; empty: any
	Rebuilds      bool          // found a cluster in place of a lost one
	Renews        bool          // renew all certificates
	Now           time.Time
}

// Step is one line of a plan.
type Step struct {
	Title   string
	Machine string   // that runs the scripts
	Scripts []string // in order; each is repeated while it ends with ExitAgain
	Input   []byte   // for the scripts
	Warns   bool     // what the scripts write to stderr is shown
	Founds  bool     // the cluster exists afterwards
}

// Plan says what to do.
type Plan struct {
	Steps     []Step
	Notes     []string
	Members   []spec.Machine // afterwards
	Removes   bool           // the cluster loses a node, a member or replicas
	IsPartial bool           // it only brings the members back; another plan must follow
}

// String returns the plan as people read it.
func (p Plan) String() string {
	text := "plan:\n"
	if len(p.Steps) == 0 {
		text = "nothing to change\n"
	}
	for i, step := range p.Steps {
		text += fmt.Sprintf("%4d  %s\n", i+1, step.Title)
	}
	for _, note := range p.Notes {
		text += "note: " + note + "\n"
	}
	return text
}

type planner struct {
	Input
	Plan
	voters   []spec.Machine // after the steps so far
	replicas int            // the same
	prepared map[string]bool
}

// Make returns the plan, or why nothing may be changed.
func Make(in Input) (Plan, error) {
	p := &planner{Input: in, prepared: map[string]bool{}}
	p.chooseMembers()
	var problems []error
	for _, m := range p.Machines {
		problems = append(problems, p.checkMachine(m))
	}
	if p.Cluster != nil {
		problems = append(problems, p.checkIdentity(), p.checkSettings(), p.checkProcesses())
	}
	if err := errors.Join(problems...); err != nil {
		return Plan{}, err
	}
	started := filter(p.all(), func(name string) bool { return p.Facts[name].HasMember() })
	switch {
	case p.Cluster != nil:
		p.voters, p.replicas = filter(p.all(), p.Cluster.votes), p.Cluster.Settings.Replicas
		p.checkBucket()
	case len(started) > 0:
		p.reviveMembers(started)
		return p.Plan, nil
	case len(filter(p.all(), func(name string) bool { return p.Facts[name].hasNode(name) })) > 0:
		return Plan{}, errors.New("the machines have the data of nodes, but of no member: see docs/operating/backup.md")
	case p.WasFounded && !p.Rebuilds:
		return Plan{}, errors.New("this cluster was founded, but no machine that responds has its data; if it is lost, --new-cluster founds an empty one")
	default:
		p.checkBucket()
		p.found()
	}
	p.converge()
	return p.Plan, nil
}

// converge has the order of docs/operating/upgrades.md. New nodes come before restarts and removals, so that they serve meanwhile.
func (p *planner) converge() {
	p.renewCertificates()
	p.removeLost()
	p.updateMembers()
	serving := filter(p.Machines, p.nodeServes)
	p.startNodes()
	p.setReplicas(max(p.replicas, p.Replicas(p.replicas)))
	lacksNodes := p.replicas > len(p.Machines)+len(filter(p.Leaving, p.Cluster.isUp))
	if lacksNodes { // restarts wait for all replicas
		p.changeSettings()
	}
	if !p.Rebuilds { // a rebuilt cluster has another id, which proxies would refuse
		p.updateProxies()
	}
	for _, m := range serving {
		p.restartNode(m)
	}
	if !lacksNodes {
		p.changeSettings()
	}
	for _, m := range p.Leaving {
		p.remove(m)
	}
	for _, m := range p.Members { // they may have joined members that have left now
		p.updateMember(m, p.Members)
	}
	if p.Rebuilds {
		p.note("proxies and archive stay off: run stead archive rebuild or stead restore, and then stead setup apply")
	} else {
		p.enableArchive()
	}
	if len(p.Steps) > 0 && p.Sections[spec.Node].IsOn("per-key") {
		p.note("the command is not tried here: it first runs at a key's next request")
	}
	if len(p.Steps) > 0 || p.Cluster.Slots[api.SlotDegraded] > 0 {
		p.order("wait until all slots have their replicas", p.awaitReplicas())
	}
}

// chooseMembers keeps the members where they are, and adds others in the order of the file.
func (p *planner) chooseMembers() {
	p.Members = filter(p.Machines, func(name string) bool { return p.Facts[name].HasMember() })
	for _, m := range p.Machines {
		if len(p.Members) < len(p.Founders()) && !spec.Includes(p.Members, m.Name) {
			p.Members = append(p.Members, m)
		}
	}
	if len(p.Machines) == 2 {
		p.note("two machines keep the data if one fails, but failover needs three")
	}
}

func (p *planner) all() []spec.Machine { return slices.Concat(p.Machines, p.Leaving) }

func filter(machines []spec.Machine, keep func(name string) bool) []spec.Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m spec.Machine) bool { return !keep(m.Name) })
}

// add adds a step on a machine. The step is valid until the next one is added.
func (p *planner) add(m spec.Machine, title string, scripts ...string) *Step {
	p.Steps = append(p.Steps, Step{Title: m.Name + ": " + title, Machine: m.Name, Scripts: scripts})
	return &p.Steps[len(p.Steps)-1]
}

// order adds a step that concerns the whole cluster. A machine with a member runs it.
func (p *planner) order(title string, scripts ...string) {
	runners := append(filter(p.voters, func(name string) bool { return p.Facts[name].HasMember() }), p.Members...)
	p.add(runners[0], "", scripts...).Title = title
}

// ask returns a script that calls a function whose commands speak to the current members.
func (p *planner) ask(words ...string) string { return Ask(p.voters, words...) }

// Ask returns a script that calls a function whose commands speak to these members.
func Ask(members []spec.Machine, words ...string) string {
	return Call("export", "STEAD_CONTROL="+Addresses(members)) + Call(words...)
}

func (p *planner) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Notes, text) {
		p.Notes = append(p.Notes, text)
	}
}
