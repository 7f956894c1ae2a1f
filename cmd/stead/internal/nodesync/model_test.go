package nodesync

import (
	"context"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

// model is a control plane with the real state machine and planner, and the test's clock. It implements Members.
type model struct {
	t     *testing.T
	state *fsm.State
	now   time.Time

	watchedSince time.Time
}

func newModel(t *testing.T, level int) *model {
	const cluster = "0123456789abcdef0123456789abcdef"
	m := &model{t: t, state: fsm.New(), now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}
	m.must(fsm.Bootstrap{Cluster: cluster, Level: level, Settings: api.Settings{
		Service: "web", State: api.StateNone, Keys: []string{"header:X-Shard-Key"}, NoKey: api.NoKeyReject,
		SlotBits: 8, Replicas: 1, Hash: api.HashSipHash24, HashKey: cluster,
	}})
	return m
}

func (m *model) propose(command fsm.Command, newest api.ChangeID) fsm.Result {
	m.t.Helper()
	m.now = m.now.Add(time.Millisecond)
	entry, err := fsm.Encode(fsm.At(m.now, fsm.Origin{Actor: "test", BaseChange: newest}), command)
	if err != nil {
		m.t.Fatal(err)
	}
	state, result, err := fsm.Apply(m.state, m.state.Index+1, entry)
	if err == nil {
		err = state.Check()
	}
	if err != nil {
		m.t.Fatalf("%+v: %v", command, err)
	}
	m.state = state
	return result
}

func (m *model) must(command fsm.Command) {
	m.t.Helper()
	if problem := m.propose(command, 0).Problem; problem != nil {
		m.t.Fatalf("%+v: %v", command, problem)
	}
}

// lead does a leader's work: a node is up if something listens at its address, and pending changes get a plan.
func (m *model) lead(listens func(address string) bool) {
	for _, node := range m.state.Nodes.List() {
		found := ringstate.Transition{Node: node.ID(), Session: node.Session, Status: api.NodeDown}
		if listens(node.Registration.Address) {
			found.Status = api.NodeUp
		}
		if found.Status != node.Status {
			m.must(ringstate.Status{Transitions: []ringstate.Transition{found}})
		}
	}
	if pending := m.state.History().PendingIDs(); len(pending) > 0 {
		command, _ := planner.Command(m.state, pending)
		m.must(command)
	}
}

func (m *model) Cluster(context.Context) (api.Cluster, error) {
	return api.Cluster{Settings: m.state.Settings, Level: m.state.Level, Change: m.state.History().NewestChange(), Time: m.now}, nil
}

func (m *model) Nodes(context.Context) (list api.NodeList, _ error) {
	for _, node := range m.state.Nodes.List() {
		shown := api.Node{Registration: node.Registration, Status: node.Status, Draining: node.Draining, DisplacedBy: m.state.Nodes.DisplacedBy(node).ID()}
		shown.Registered, shown.Slots = time.UnixMilli(node.Registered), m.state.Slots.Held()[node.Index]
		if node.UnlistedSince != 0 {
			shown.UnlistedSince = time.UnixMilli(node.UnlistedSince)
		}
		if node.GoneSince != 0 {
			shown.GoneSince = time.UnixMilli(node.GoneSince)
		}
		if node.Maintained(m.now) {
			shown.Maintenance = new(time.UnixMilli(node.Maintenance))
		}
		list.Nodes = append(list.Nodes, shown)
	}
	return list, nil
}

func (m *model) Send(_ context.Context, reading api.SourceReading, newest api.ChangeID) (api.SourceResult, error) {
	result := m.propose(ringstate.Reading{Source: reading.Source, Steps: reading.Steps, IsSample: reading.IsSample}, newest)
	if result.Problem != nil {
		return api.SourceResult{}, result.Problem
	}
	return api.SourceResult{Change: result.Change, Refused: result.Refused}, nil
}

func (m *model) Apply(_ context.Context, step decide.Step, newest api.ChangeID) (api.ChangeResponse, error) {
	var command fsm.Command = ringstate.Register{Registration: step.Registration}
	switch step.Action {
	case api.SourceDrain:
		command = ringstate.Drain{Node: step.Node, On: true, Gone: true}
	case api.SourceUndrain:
		command = ringstate.Drain{Node: step.Node}
	case api.SourceRemove:
		command = ringstate.Remove{Node: step.Node}
	}
	result := m.propose(command, newest)
	if result.Problem != nil {
		return api.ChangeResponse{}, result.Problem
	}
	return api.ChangeResponse{Change: result.Change}, nil
}

// round runs a whole round for an answer.
func (m *model) round(answer decide.Answer, rules decide.Rules) decide.Plan {
	m.t.Helper()
	source := sourceFunc(func() (decide.Answer, error) { return answer, nil })
	done, err := Syncer{Source: source, Members: m, Rules: rules, WatchedSince: &m.watchedSince}.Round(m.t.Context())
	if err != nil {
		m.t.Fatal(err)
	}
	return done
}

// sourceFunc is a Source.
type sourceFunc func() (decide.Answer, error)

const sourceName = "the-list"

func (sourceFunc) Name() string                                  { return sourceName }
func (f sourceFunc) Read(context.Context) (decide.Answer, error) { return f() }
