package keychange

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"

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
}

// run asks the primaries of some keys, one for each plan. It tries as long as the client does for one slot.
func (p *planning) run(ctx context.Context, deciding []string) {
	isOpen := make([]bool, len(deciding))
	for i := range deciding {
		isOpen[i] = true
	}
	_ = p.nodes.Repeat(ctx, func(view *ring.View) error { // the plans have the problems
		byNode := make(map[ring.Node][]int)
		for i, encoded := range deciding {
			if key, _ := api.DecodeKey(encoded); isOpen[i] {
				node, _ := view.Table.Node(view.Table.Primary(view.Slot(key)))
				byNode[node] = append(byNode[node], i)
			}
		}
		var asking sync.WaitGroup
		for node, places := range byNode {
			asking.Go(func() { p.ask(ctx, node, places, isOpen) })
		}
		if asking.Wait(); slices.Contains(isOpen, true) {
			return slotclient.ErrAgain
		}
		return nil
	})
}

// ask fills in some plans, and says for each whether another attempt may succeed.
func (p *planning) ask(ctx context.Context, node ring.Node, places []int, isOpen []bool) {
	asked := p.asked
	asked.Keys = nil
	for _, i := range places {
		asked.Keys = append(asked.Keys, p.asked.Keys[i])
	}
	var planned api.RestorePlans
	err := errors.Join(slotclient.ErrAgain, api.NewProblem(api.CodeSlotUnassigned, "no node serves the key's slot"))
	if node.ID != "" {
		err = ask(ctx, p.nodes, node, PlanName, asked, &planned, p.progress)
	}
	if err == nil && len(planned.Plans) != len(places) {
		err = api.NewProblem(api.CodeOwnerFailed, "node %s has sent %d plans for %d keys", node.ID, len(planned.Plans), len(places))
	}
	for n, i := range places {
		if err != nil {
			p.plans[i], isOpen[i] = api.RestorePlan{Key: asked.Keys[n], Problem: ProblemOf(err)}, errors.Is(err, slotclient.ErrAgain)
			continue
		}
		plan := planned.Plans[n]
		if isOpen[i] = plan.Problem != nil && plan.Problem.Retryable(); isOpen[i] {
			plan.Problem = ProblemOf(plan.Problem)
		}
		p.plans[i] = plan
	}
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
