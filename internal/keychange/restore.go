package keychange

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// Names of the paths below api.NodeKeysPath. Each takes a POST, and its response is Events.
const (
	HistoryName = "archive-history" // a History, to the key's node
	PlanName    = "archive-plan"    // a Plan, to the node of its keys
	RestoreName = "archive-restore" // a Restore, to the target's node
)

// planPatience is how long the keys of a plan wait for slots that move or fail over.
const planPatience = 30 * time.Second

// History asks for a page of a key's history.
type History struct {
	api.ArchiveHistoryQuery
	Key string `json:"key"` // encoded as in Stead-Key
}

// Plan asks for the plans of keys. With As, a plan needs two nodes: first the source's, then the target's.
type Plan struct {
	api.RestoreRequest
	// Source is the response of the source's node, which the target's node completes.
	Source *api.RestorePlan `json:"source,omitempty"`
}

// Restore asks for a restore.
type Restore struct {
	api.Restore
	IsRepeated bool `json:"repeated,omitempty"` // an earlier attempt may have taken effect
}

// ask is one attempt at a request that changes nothing.
func ask(ctx context.Context, nodes *slotclient.Client, node ring.Node, name string, body, result any, progress func(api.KeyProgress)) error {
	response, err := nodes.Open(ctx, node, slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + name, Body: body})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return (&attempts{progress: progress}).follow(json.NewDecoder(response.Body), node.ID, result)
}

// ReadHistory returns a page of a key's history. Errors are *api.Problem.
func ReadHistory(ctx context.Context, nodes *slotclient.Client, key []byte, query api.ArchiveHistoryQuery) (history api.ArchiveHistory, err error) {
	err = nodes.Retry(ctx, nodes.View().Slot(key), func(node ring.Node) error {
		return ask(ctx, nodes, node, HistoryName, History{query, api.EncodeKey(key)}, &history, nil)
	})
	if err != nil {
		return history, ProblemOf(err)
	}
	return history, nil
}

// PlanRestores returns a plan for each key of a valid request. progress may be nil, and is called concurrently.
func PlanRestores(ctx context.Context, nodes *slotclient.Client, asked api.RestoreRequest, progress func(api.KeyProgress)) []api.RestorePlan {
	p := &planning{nodes: nodes, asked: Plan{RestoreRequest: asked}, progress: progress, plans: make([]api.RestorePlan, len(asked.Keys))}
	p.run(ctx, asked.Keys)
	if asked.As != "" && p.plans[0].Problem == nil {
		p.asked.Source = new(p.plans[0])
		p.run(ctx, []string{asked.As})
	}
	return p.plans
}

// planning asks each node once for all of its keys, so that it reads the archive once.
type planning struct {
	nodes    *slotclient.Client
	asked    Plan
	progress func(api.KeyProgress)
	plans    []api.RestorePlan
	places   map[api.Slot][]int // in plans, by the slot that decides
	isFinal  []bool             // for each plan: another attempt would not change it
}

// errPlanOpen is the error of a slot whose node has sent a plan with a retryable problem.
var errPlanOpen = fmt.Errorf("%w: a plan is not final", slotclient.ErrAgain)

// run asks the primaries of some keys, one for each plan.
func (p *planning) run(ctx context.Context, deciding []string) {
	p.places, p.isFinal = make(map[api.Slot][]int), make([]bool, len(deciding))
	for i, encoded := range deciding {
		key, _ := api.DecodeKey(encoded)
		slot := p.nodes.View().Slot(key)
		p.places[slot] = append(p.places[slot], i)
	}
	rounds := slotclient.Rounds{Slots: slices.Sorted(maps.Keys(p.places)), Patience: planPatience, AllAtOnce: true, EvenIfDown: true}
	for _, m := range p.nodes.AskPrimaries(ctx, rounds, func(b *slotclient.Batch) error { return p.ask(ctx, b) }) {
		for _, i := range p.open(m.Slots...) {
			if !errors.Is(m.Err, errPlanOpen) {
				p.plans[i] = api.RestorePlan{Key: p.asked.Keys[i], Problem: ProblemOf(m.Err)}
			}
		}
	}
}

// open returns the places of the plans of some slots that are not final.
func (p *planning) open(slots ...api.Slot) (places []int) {
	for _, slot := range slots {
		places = append(places, p.places[slot]...)
	}
	slices.Sort(places)
	return slices.DeleteFunc(places, func(i int) bool { return p.isFinal[i] })
}

// ask fills in the open plans of a batch.
func (p *planning) ask(ctx context.Context, b *slotclient.Batch) error {
	asked, places := p.asked, p.open(b.Slots...)
	asked.Keys = nil
	for _, i := range places {
		asked.Keys = append(asked.Keys, p.asked.Keys[i])
	}
	var planned api.RestorePlans
	if err := ask(ctx, p.nodes, b.Node, PlanName, asked, &planned, p.progress); err != nil {
		return err
	}
	if len(planned.Plans) != len(places) {
		return api.NewProblem(api.CodeOwnerFailed, "node %s has sent %d plans for %d keys", b.Node.ID, len(planned.Plans), len(places))
	}
	for n, i := range places {
		plan := planned.Plans[n]
		if p.isFinal[i] = plan.Problem == nil || !plan.Problem.Retryable(); !p.isFinal[i] {
			plan.Problem = ProblemOf(plan.Problem)
		}
		p.plans[i] = plan
	}
	for _, slot := range b.Slots {
		if len(p.open(slot)) == 0 {
			b.Done(slot)
		}
	}
	return errPlanOpen
}

// RestoreKey applies a plan. isRepeated says that an earlier call may have done so. progress may be nil. Errors are *api.Problem.
func RestoreKey(ctx context.Context, nodes *slotclient.Client, asked api.Restore, isRepeated bool, progress func(api.KeyProgress)) (api.Restored, error) {
	var restored api.Restored
	_, target, problem := asked.Keys()
	if problem != nil {
		return restored, problem
	}
	a := &attempts{nodes: nodes, progress: progress, isUnsure: isRepeated}
	err := a.run(ctx, target, RestoreName, func() any { return Restore{asked, a.isUnsure} }, &restored)
	return restored, err
}
