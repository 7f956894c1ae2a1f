package ringstate

import (
	"github.com/stead-io/stead/api"
)

// Reading takes the steps that follow from one reading of a source, as one change. It takes all steps that are possible, and lists the
// others in Result.Refused.
type Reading struct {
	Source string           `json:"source"`
	Steps  []api.SourceStep `json:"steps"`
	// IsSample says that a server may be missing by chance. The history then leaves out which servers the source lists.
	IsSample bool `json:"sample,omitempty"`
}

// CheckReadings refuses readings in a cluster that cannot take them.
func (v View) CheckReadings() *api.Problem {
	switch {
	case v.info.HandsOver():
		return api.NewProblem(api.CodeServiceMismatch, "this cluster has state %s, so its nodes register themselves", v.info.Settings.State)
	case v.info.Level < api.ReadingLevel:
		return api.NewProblem(api.CodeUnsupported, "a reading needs level %d, the cluster is at level %d", api.ReadingLevel, v.info.Level)
	}
	return nil
}

func (c Reading) apply(t *Txn) *api.Problem {
	if problem := t.state.CheckReadings(); problem != nil {
		return problem
	}
	if problem := (api.SourceReading{Source: c.Source, Steps: c.Steps}).Validate(); problem != nil {
		return problem
	}
	var refusals []api.SourceRefusal
	t.changes.Group("one reading of "+c.Source, func() {
		isRefused := make(map[api.NodeID]bool)
		for _, step := range c.Steps {
			if isRefused[step.Node] {
				continue
			}
			if problem := c.take(t, step); problem != nil {
				isRefused[step.Node], refusals = true, append(refusals, step.Refusal(problem))
			}
		}
	})
	t.Result, t.changes.Note = Result{Refused: refusals}, ""
	return nil
}

// take takes one step. A step that it refuses has changed nothing.
func (c Reading) take(t *Txn, step api.SourceStep) *api.Problem {
	known, problem := t.state.Nodes.Require(step.Node)
	switch {
	case known != nil && known.Registration.Source() != c.Source:
		return api.NewProblem(api.CodeNodeIDInUse, "node %s was not made from %s", step.Node, c.Source)
	case step.Action.Registers():
		return Register{Registration: *step.Registration}.apply(t)
	case problem != nil:
		return problem
	}
	switch step.Action {
	case api.SourceUnlist:
		c.recordMark(t, step, t.nodes.unlist(known), "it is missing from ")
	case api.SourceRelist:
		c.recordMark(t, step, t.nodes.relist(known), "it is back in ")
	case api.SourceEnd:
		t.nodes.unlist(known)
		down := Transition{Node: step.Node, Session: known.Session, Status: api.NodeDown, Reason: c.Source + " says that it has ended"}
		return Status{Transitions: []Transition{down}}.apply(t)
	case api.SourceDrain:
		t.nodes.unlist(known)
		t.drainGone(t.state.Nodes.Get(step.Node))
	case api.SourceUndrain:
		t.nodes.relist(known)
		return Drain{Node: step.Node}.apply(t)
	case api.SourceRemove:
		return Remove{Node: step.Node}.apply(t)
	}
	return nil
}

func (c Reading) recordMark(t *Txn, step api.SourceStep, hasChanged bool, words string) {
	if hasChanged && !c.IsSample {
		t.changes.Add(string(step.Action), step.Node, api.ChangeDone).Detail = words + c.Source
	}
}

// unlist notes that a node's source does not list it, and reports whether that is new.
func (e *nodeEditor) unlist(known *Node) bool {
	if known.UnlistedSince != 0 {
		return false
	}
	node := *known
	node.UnlistedSince = e.state.info.Clock
	e.set(node.Index, &node)
	return true
}

// relist is the opposite. A node that is down gets a new session, so that only a new check can bring it up.
func (e *nodeEditor) relist(known *Node) bool {
	if known.UnlistedSince == 0 {
		return false
	}
	node := *known
	node.UnlistedSince = 0
	if known.Status == api.NodeDown {
		node.Session = e.newSession()
	}
	e.set(node.Index, &node)
	return true
}
