package api

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// MetaSource is the entry of Registration.Meta that names the list from which a static node was made, such as a DNS name. Such a list knows
// which of its servers has an address. So a registration may take the address of another node of the same source, which then is down.
const MetaSource = "stead.source"

// SourceLevel is the cluster level from which on members treat the nodes of a source in that way, and keep Node.GoneSince.
const SourceLevel = 17

// ReasonGone is the parameter reason of a drain whose node is missing from its source.
const ReasonGone = "gone"

// Source returns the source of a static node, or "".
func (r Registration) Source() string {
	if r.Lease != LeaseNone {
		return ""
	}
	return r.Meta[MetaSource]
}

// ChangeKindSync is the kind of a change that stands for several steps of one reading. A single step has its own kind, such as drain.
const ChangeKindSync = "sync"

const (
	// SourceServersMax is the maximum number of servers that a source lists.
	// Limit (discovery): the servers in one list.
	SourceServersMax = 4096
	// SourceStepsMax is the maximum number of steps in a SourceReading: three for each server, and for as many that are gone.
	SourceStepsMax = 6 * SourceServersMax
	// SourceTurnMax is the maximum of SourceTurn.For.
	SourceTurnMax = 24 * time.Hour
)

// SourceReading is the body of POST /v1/sources/readings: the steps that follow from one reading of a list of servers. They make at most one
// change. Send it with If-Match, so that an older reading never replaces a newer one.
type SourceReading struct {
	Source string       `json:"source"` // as in the meta of its nodes
	Steps  []SourceStep `json:"steps,omitempty"`
	// IsSample says that the source may have listed only some of its servers. The history then leaves out the steps unlist and relist.
	IsSample bool `json:"sample,omitempty"`
	// Turn is set by a process that reads the source again and again. Of several such processes, the members let only one take steps.
	Turn *SourceTurn `json:"turn,omitempty"`
}

// SourceTurn asks for the turn to take a source's steps, or renews it.
type SourceTurn struct {
	Copy string   `json:"copy"`           // names the process
	For  Duration `json:"for,omitempty"`  // how long the turn lasts without another reading; 0s ends it
	Held bool     `json:"held,omitempty"` // the process had the turn at its last reading, so a new leader prefers it
}

// SourceAction is what a step does.
type SourceAction string

// The actions. SourceAdd, SourceMove and SourceUpdate are registrations.
const (
	SourceAdd     SourceAction = "add"
	SourceMove    SourceAction = "move"
	SourceUpdate  SourceAction = "update"
	SourceUnlist  SourceAction = "unlist" // the source no longer lists the server
	SourceRelist  SourceAction = "relist" // it lists the server again
	SourceEnd     SourceAction = "end"    // it knows that the server has ended, so the node is down and unlisted
	SourceDrain   SourceAction = "drain"
	SourceUndrain SourceAction = "undrain"
	SourceRemove  SourceAction = "remove"
)

// Registers reports whether a step with the action has a registration.
func (a SourceAction) Registers() bool { return a == SourceAdd || a == SourceMove || a == SourceUpdate }

// Marks reports whether the action only says whether a server is listed.
func (a SourceAction) Marks() bool { return a == SourceUnlist || a == SourceRelist }

// SourceStep changes one node of a source.
type SourceStep struct {
	Action       SourceAction  `json:"action"` // add, move, update, unlist, relist, end, drain, undrain or remove
	Node         NodeID        `json:"node"`
	Registration *Registration `json:"registration,omitempty"` // for add, move and update
}

// SourceResult is the response to a SourceReading.
type SourceResult struct {
	ChangeResponse
	// Refused has the steps that were not taken, each with the later steps of its node. All others were taken.
	Refused []SourceRefusal `json:"refused,omitempty"`
	// Waits says that another process has the turn, or may have had it under the last leader, so no step was taken.
	Waits bool `json:"waits,omitempty"`
}

// SourceRefusal is a step that the members have refused.
type SourceRefusal struct {
	Action SourceAction `json:"action"`
	Node   NodeID       `json:"node"`
	Code   Code         `json:"code"`
	Detail string       `json:"detail"`
	Next   string       `json:"next,omitempty"`
}

// Validate returns a problem that names the first invalid field, or nil. The members validate the registrations one by one.
func (r SourceReading) Validate() *Problem {
	switch {
	case r.Source == "" || len(r.Source) > MetaTextMax:
		return NewProblem(CodeInvalid, "it has 1 to %d bytes", MetaTextMax).InField("source")
	case len(r.Steps) > SourceStepsMax:
		return NewProblem(CodeInvalid, "a reading has at most %d steps", SourceStepsMax).InField("steps")
	case r.Turn != nil && (r.Turn.Copy == "" || len(r.Turn.Copy) > MetaTextMax):
		return NewProblem(CodeInvalid, "it has 1 to %d bytes", MetaTextMax).InField("turn.copy")
	case r.Turn != nil && (r.Turn.For < 0 || time.Duration(r.Turn.For) > SourceTurnMax):
		return NewProblem(CodeInvalid, "%v is not between 0s and %v", r.Turn.For, SourceTurnMax).InField("turn.for")
	}
	for i, step := range r.Steps {
		if err := step.validate(r.Source); err != nil {
			return NewProblem(CodeInvalid, "%v", err).InField(fmt.Sprintf("steps[%d]", i))
		}
	}
	return nil
}

// Refusal returns the refusal of the step.
func (s SourceStep) Refusal(problem *Problem) SourceRefusal {
	return SourceRefusal{Action: s.Action, Node: s.Node, Code: problem.Code, Detail: problem.Detail, Next: problem.Next}
}

func (s SourceStep) validate(source string) error {
	others := []SourceAction{SourceUnlist, SourceRelist, SourceEnd, SourceDrain, SourceUndrain, SourceRemove}
	switch {
	case !s.Action.Registers() && !slices.Contains(others, s.Action):
		return fmt.Errorf("%q is no action", Truncate(string(s.Action)))
	case s.Action.Registers() != (s.Registration != nil):
		return errors.New("add, move and update have a registration, and the other actions have none")
	case s.Registration != nil && (s.Registration.ID != s.Node || s.Registration.Source() != source):
		return fmt.Errorf(`the registration needs the node's id, "lease":"none", and the source in its meta, as %s`, MetaSource)
	}
	return s.Node.Validate()
}

// StaysDown reports whether the node is down, and only its source can bring it back.
func (n Node) StaysDown() bool { return n.Status == NodeDown && !n.UnlistedSince.IsZero() }
