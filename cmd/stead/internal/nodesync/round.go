// Package nodesync keeps the static nodes of a cluster equal to a source: a file, a DNS name, or a Service of Kubernetes. It reads the
// sources, and carries out what package decide says. It keeps no state between rounds, except whether it has the turn, and since when it watches.
//
// A round reads the number of the newest change, then the nodes, and only then the source. It sends its steps with If-Match. So the members
// refuse them if another copy or an operator has changed anything since, and an older answer never replaces a newer one.
package nodesync

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
)

// attemptsMax is how often a round begins again because others change the cluster.
const attemptsMax = 100

// Source lists servers.
type Source interface {
	// Name tells the source from others, in every process that reads it.
	Name() string
	// Read returns the present answer. After an error, no node changes.
	Read(context.Context) (decide.Answer, error)
}

// Members are the control plane.
type Members interface {
	Cluster(context.Context) (api.Cluster, error)
	Nodes(context.Context) (api.NodeList, error)
	// Send takes the steps of a reading, unless there is a newer change than the given one.
	Send(ctx context.Context, reading api.SourceReading, newest api.ChangeID) (api.SourceResult, error)
	// Apply is the same for one step, below api.ReadingLevel.
	Apply(ctx context.Context, step decide.Step, newest api.ChangeID) (api.ChangeResponse, error)
}

// Syncer compares a source with a cluster.
type Syncer struct {
	Source  Source
	Members Members
	Rules   decide.Rules // Source and WatchedSince are set by the Syncer
	// Turn is nil for a single run, which acts also while another copy has the turn.
	Turn *api.SourceTurn
	// WatchedSince is where the Syncer keeps since when all its rounds have succeeded. With nil, each round is the first.
	WatchedSince *time.Time
}

// reading is a plan with what it was made from.
type reading struct {
	decide.Plan
	cluster           api.Cluster
	isSample, isEmpty bool
}

// Plan returns what a round would do.
func (s Syncer) Plan(ctx context.Context) (decide.Plan, error) {
	read, err := s.read(ctx)
	read.Steps = read.shown(read.Steps)
	return read.Plan, err
}

// Round makes the nodes equal to the source. Its result has the steps that it has taken, also beside an error.
func (s Syncer) Round(ctx context.Context) (done decide.Plan, err error) {
	defer func() {
		if err != nil && s.WatchedSince != nil {
			*s.WatchedSince = time.Time{}
		}
	}()
	for range attemptsMax {
		read, err := s.read(ctx)
		if err != nil {
			return decide.Plan{Steps: done.Steps}, err
		}
		send, earlier := s.send, done.Steps
		if read.cluster.Level < api.ReadingLevel {
			send = s.sendEach
		}
		done, err = send(ctx, read)
		done.Steps = slices.Concat(earlier, read.shown(done.Steps))
		if api.CodeOf(err) != api.CodePrecondition {
			return done, err
		}
	}
	return done, fmt.Errorf("others have changed the cluster during each of %d attempts", attemptsMax)
}

// EndTurn lets another copy act at once.
func (s Syncer) EndTurn(ctx context.Context) {
	if s.Turn != nil && s.Turn.Held {
		ended := api.SourceTurn{Copy: s.Turn.Copy, Held: true}
		_, _ = s.Members.Send(ctx, api.SourceReading{Source: s.sourceName(), Turn: &ended}, 0) // otherwise the turn soon ends by itself
	}
}

func (s Syncer) sourceName() string { return shorten(s.Source.Name(), api.MetaTextMax) }

func (s Syncer) read(ctx context.Context) (read reading, err error) {
	read.cluster, err = s.Members.Cluster(ctx)
	if err != nil {
		return read, err
	}
	if err := checkCluster(read.cluster); err != nil {
		return read, err
	}
	list, err := s.Members.Nodes(ctx)
	if err != nil {
		return read, err
	}
	answer, err := s.Source.Read(ctx)
	if err == nil && len(answer.Servers) > api.SourceServersMax {
		err = fmt.Errorf("it lists more than %d servers", api.SourceServersMax)
	}
	if err != nil {
		return read, fmt.Errorf("cannot read %s, so all nodes stay: %w", s.Source.Name(), err)
	}
	s.Rules.Source, s.Rules.WatchedSince, read.isEmpty = s.sourceName(), read.cluster.Time, answer.IsEmpty()
	if s.WatchedSince != nil {
		*s.WatchedSince = cmp.Or(*s.WatchedSince, read.cluster.Time)
		s.Rules.WatchedSince = *s.WatchedSince
	}
	read.Plan, read.isSample = decide.Decide(s.Rules, answer, list.Nodes, read.cluster.Time), answer.IsSample
	if read.cluster.Level < api.ReadingLevel { // the members cannot note which servers are listed
		read.Steps = slices.DeleteFunc(read.Steps, func(step decide.Step) bool { return step.Action.Marks() || step.Action == api.SourceEnd })
	}
	return read, nil
}

// shown returns steps without those that only follow the chance of a sample.
func (r reading) shown(steps []decide.Step) []decide.Step {
	return slices.DeleteFunc(steps, func(step decide.Step) bool { return r.isSample && step.Action.Marks() })
}

// send takes the steps of a reading as one change, and returns the plan with those that the members have taken.
func (s Syncer) send(ctx context.Context, read reading) (decide.Plan, error) {
	if len(read.Steps) == 0 && s.Turn == nil || read.isEmpty { // a copy without a list leaves the turn to others
		return read.Plan, nil
	}
	sent := api.SourceReading{Source: s.sourceName(), IsSample: read.isSample, Turn: s.Turn}
	for _, step := range read.Steps {
		request := api.SourceStep{Action: step.Action, Node: step.Node}
		if step.Action.Registers() {
			request.Registration = &step.Registration
		}
		sent.Steps = append(sent.Steps, request)
	}
	result, err := s.Members.Send(ctx, sent, read.cluster.Change)
	if err != nil {
		return decide.Plan{}, err
	}
	if s.Turn != nil {
		s.Turn.Held = !result.Waits
	}
	done := read.Plan
	if result.Waits {
		done = decide.Plan{}
	}
	for _, refusal := range result.Refused {
		done.Problems = append(done.Problems, strings.TrimSuffix(fmt.Sprintf("cannot %s %s: %s; %s", refusal.Action, refusal.Node, refusal.Detail, refusal.Next), "; "))
		done.Steps = withoutRefused(done.Steps, refusal)
	}
	if result.Note != "" {
		done.Notes = append(done.Notes, result.Note)
	}
	return done, nil
}

// withoutRefused returns steps without a refused one, and without the later ones of its node.
func withoutRefused(steps []decide.Step, refusal api.SourceRefusal) []decide.Step {
	isRefused := false
	return slices.DeleteFunc(steps, func(step decide.Step) bool {
		isRefused = step.Node == refusal.Node && (isRefused || step.Action == refusal.Action)
		return isRefused
	})
}

func checkCluster(cluster api.Cluster) error {
	if cluster.Settings.State != api.StateNone {
		return api.NewProblem(api.CodeServiceMismatch, "this cluster has state %s, so its nodes register themselves", cluster.Settings.State).
			WithNext("for servers from a list, start a cluster with --state none or --cache")
	}
	if cluster.Level < api.SourceLevel {
		return api.NewProblem(api.CodeUnsupported, "a source needs level %d, and the cluster is at level %d", api.SourceLevel, cluster.Level).
			WithNext("upgrade all processes, and then: stead cluster set level=%d", api.SourceLevel)
	}
	return nil
}
