package nodesync

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// syncCopy is a process that runs rounds. It implements Members, and checks each of its steps.
type syncCopy struct {
	*day
	pause  func(struct{}) bool // false: the process is killed
	resume func()
	stop   func()

	read        decide.Answer // empty after an error
	readVersion int
}

var errKilled = errors.New("the process is killed")

func (d *day) start() *syncCopy {
	c := &syncCopy{day: d}
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		c.pause = yield
		for yield(struct{}{}) {
			_, _ = Syncer{Source: sourceFunc(c.readSource), Members: c, Rules: d.rules}.Round(d.t.Context()) // the next round follows
		}
	})
	c.resume, c.stop = func() { next() }, stop
	d.t.Cleanup(stop)
	return c
}

func (c *syncCopy) readSource() (decide.Answer, error) {
	c.pause(struct{}{})
	c.read, c.readVersion = c.answer(), c.version
	switch n := c.random.IntN(20); {
	case n == 0:
		c.read = decide.Answer{}
		return c.answer(), errors.New("the source fails") // whatever comes with an error does not count
	case n == 1:
		c.read = decide.Answer{}
	case n == 2 && len(c.read.Servers) > 0:
		c.read = decide.Answer{Servers: c.read.Servers[1:], Unresolved: []api.NodeID{c.read.Servers[0].ID}}
	case n == 3 && len(c.read.Servers) > 0:
		c.read.Servers = c.read.Servers[:1] // a file that is cut off
	}
	return c.read, nil
}

func (c *syncCopy) Nodes(ctx context.Context) (api.NodeList, error) {
	c.pause(struct{}{})
	return c.model.Nodes(ctx)
}

func (c *syncCopy) Apply(ctx context.Context, step decide.Step, newest api.ChangeID) (api.ChangeResponse, error) {
	if !c.pause(struct{}{}) {
		return api.ChangeResponse{}, errKilled
	}
	before := c.state.Nodes.List()
	changed, err := c.model.Apply(ctx, step, newest)
	if err == nil {
		c.checkStep(step, before, changed.Change != 0)
	}
	return changed, err
}

func (c *syncCopy) Send(ctx context.Context, reading api.SourceReading, newest api.ChangeID) (api.SourceResult, error) {
	if !c.pause(struct{}{}) {
		return api.SourceResult{}, errKilled
	}
	before, last := c.state.Nodes.List(), c.state.History().NewestChange()
	result, err := c.model.Send(ctx, reading, newest)
	if made := c.state.History().NewestChange() - last; made > 1 {
		c.t.Errorf("the steps %v have made %d changes", reading.Steps, made)
	}
	for _, step := range reading.Steps {
		isRefused := slices.ContainsFunc(result.Refused, func(refusal api.SourceRefusal) bool { return refusal.Node == step.Node })
		if err == nil && !isRefused {
			c.checkStep(decide.Step{Action: step.Action, Node: step.Node}, before, result.Change != 0)
		}
	}
	return result, err
}

func (c *syncCopy) lacks(id api.NodeID) bool {
	return !slices.Contains(c.read.Unresolved, id) && !slices.ContainsFunc(c.read.Servers, func(s decide.Server) bool { return s.ID == id })
}

func (c *syncCopy) checkStep(step decide.Step, before []*ringstate.Node, isChange bool) {
	c.taken[step.Action]++
	refuse := func(isBroken bool, reason string) {
		if isBroken {
			c.t.Errorf("%s %s after the answer %v: %s", step.Action, step.Node, c.read, reason)
		}
	}
	_, isAdopted := c.adopted[step.Node]
	refuse(isAdopted, "the node is the operator's")
	refuse(len(c.read.Servers) == 0, "the source has failed, or was empty")
	refuse(isChange && c.readVersion < c.applied, "a newer answer has been applied")
	if isChange {
		c.applied = c.readVersion
	}
	if step.Action != api.SourceDrain && step.Action != api.SourceRemove {
		return
	}
	gone := 0
	for _, node := range before {
		isBack := node.GoneSince != 0 && !c.lacks(node.ID())
		if node.Registration.Source() == "" || node.Draining && !isBack {
			continue
		}
		if c.lacks(node.ID()) {
			gone++
		}
	}
	refuse(!c.lacks(step.Node), "the source has not dropped it")
	refuse(c.rules.OnDown == api.OnDownWait, "its slots wait")
	refuse(step.Action == api.SourceRemove && c.now.Sub(c.drainedAt[step.Node]) < removeAfter, "it is too early")
	refuse(gone > 2*len(c.read.Servers)+len(c.read.Unresolved), "more than half are gone, even if every listed server replaces one")
	if step.Action == api.SourceDrain {
		c.drainedAt[step.Node] = c.now
	}
}
