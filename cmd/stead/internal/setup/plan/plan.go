// Package plan decides which files the machines get, and which steps make them equal to stead.toml. It does no I/O.
//
// A plan follows only from what the machines and the cluster report, so an interrupted one is simply made again. A machine gets a new
// binary or setting just before the process that needs it restarts, so a bad one stops the plan at the first machine, whose process gets its
// former settings back. No step deletes data, or forces what the control plane refuses.
//
// Each service has an Input and a planner of its own. They share the machines' facts, the members and the plan.
package plan

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"time"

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

// Step is one line of a plan.
type Step struct {
	Title   string
	Machine string   // that runs the scripts
	Before  []string // scripts that change nothing, and come first
	Drain   string   // a script that follows Before; it is repeated while it prints something, for at most Input.DrainTimeout
	Scripts []string // in order; each is repeated while it ends with ExitAgain
	Undo    []string // if one of Scripts fails, these give the process its former settings
	After   []string // scripts that follow Scripts or Undo
	Input   []byte   // for the scripts
	Survey  *Step    // unless nil, it prints the input: the programs that work. It runs once, before the first step that has it
	Service string   // the added one that the step is about
	Warns   bool     // what the scripts write to stderr is shown
	Founds  bool     // the cluster exists afterwards
	Deploy  []string // unless nil, this computer runs stead deploy with these flags, and no machine runs a script
}

// Stage says how far a plan gets. Unless it is the last one, the plan for a later stage follows.
type Stage int

// Stages, in their order.
const (
	StageMembers Stage = iota + 1 // the members respond
	StageNodes                    // no slot waits for a lost node
	StageLast
)

// Plan says what to do.
type Plan struct {
	Steps       []Step
	Trials      []Step   // that must succeed afterwards
	Changes     []string // of settings
	Untried     []string // the settings that a failure may be due to
	Notes       []string
	Settings    Settings       // while the plan is followed
	Members     []spec.Machine // afterwards
	Removes     bool           // the cluster loses a node, a member or replicas
	Undoes      bool           // a setting returns to an earlier value
	Downgrades  bool           // a machine gets another build, which is not newer
	Exposes     bool           // programs get variables that an earlier release has kept from them
	RaisesLevel bool           // the cluster can no longer go back to the earlier release
	Stage       Stage

	service string // the added one that the next steps and notes are about
}

// Question returns what the operator must confirm, if anything.
func (p Plan) Question() string {
	var risks []string
	if p.Undoes {
		risks = append(risks, "undoes an earlier apply (are your files outdated?)")
	}
	if p.Downgrades {
		risks = append(risks, "replaces the running build by one that is not newer")
	}
	if p.Exposes {
		risks = append(risks, "gives tenants further variables")
	}
	if p.RaisesLevel {
		risks = append(risks, "ends the way back to the earlier release")
	}
	if p.Removes {
		risks = append(risks, "removes something from the cluster")
	}
	if len(risks) == 0 {
		return ""
	}
	return "This plan " + strings.Join(risks, ", and ") + ". Follow it?"
}

// String returns the plan as people read it.
func (p Plan) String() string {
	text := "plan:\n"
	if len(p.Steps) == 0 {
		text = "nothing to change\n"
	}
	if len(p.Changes) > 0 {
		text = "settings:\n  " + strings.Join(p.Changes, "\n  ") + "\n" + text
	}
	for i, step := range p.Steps {
		text += fmt.Sprintf("%4d  %s\n", i+1, step.Title)
	}
	for _, note := range p.Notes {
		text += "note: " + note + "\n"
	}
	return text
}

// add adds a step on a machine. The step is valid until the next one is added.
func (p *Plan) add(m spec.Machine, title string, scripts ...string) *Step {
	p.Steps = append(p.Steps, p.step(m, title, scripts...))
	return &p.Steps[len(p.Steps)-1]
}

func (p *Plan) step(m spec.Machine, title string, scripts ...string) Step {
	return Step{Title: About(p.service, m.Name+": "+title), Machine: m.Name, Service: p.service, Scripts: scripts}
}

func (p *Plan) note(format string, args ...any) {
	if text := About(p.service, fmt.Sprintf(format, args...)); !slices.Contains(p.Notes, text) {
		p.Notes = append(p.Notes, text)
	}
}
