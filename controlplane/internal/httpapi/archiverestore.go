package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
)

// historyTimeout is how long a member waits for a page of a key's history.
const historyTimeout = 100 * time.Second

// restoredResult is the result of a restore in the history. A repeated request reads its response from it.
const restoredResult = "restored %d bytes and %d alarms, as request %s"

// lateResult follows it if the key was written after the plan.
const lateResult = " (changes since the plan: %d)"

// restoreRoutes show the past of keys, and restore them.
type restoreRoutes struct {
	replica Replica
	nodes   *keyNodes
	owners  keyOwners
	history keyHistory
}

func (g *restoreRoutes) routes() []route {
	return []route{
		{"GET", "/v1/archive/history", anyMember, g.keyHistory},
		{"POST", "/v1/archive/plans", anyMember, g.plan},
		{"POST", "/v1/archive/restore", onLeader, g.restore},
	}
}

// keyHistory answers GET /v1/archive/history.
func (g *restoreRoutes) keyHistory(w http.ResponseWriter, r *http.Request) error {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return problem
	}
	if problem := checkGroups(g.replica.State(), api.EncodeKey(key)); problem != nil {
		return problem
	}
	query, problem := parseHistoryQuery(r.URL.Query())
	if problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	history, err := keychange.ReadHistory(ctx, nodes, key, query)
	if err != nil {
		return err
	}
	if problem := g.erasing()[history.Key]; problem != nil {
		history.Notes = append(history.Notes, problem.Detail)
	}
	return writeJSON(w, http.StatusOK, history)
}

// erasing returns a problem for each key whose erasure has not ended. The archive may still have its state, which must not come back.
func (g *restoreRoutes) erasing() map[string]*api.Problem {
	problems := make(map[string]*api.Problem)
	for _, e := range g.replica.State().Tenants().Erasures().Erasures {
		problems[e.Key] = api.NewProblem(api.CodeNotRestorable, "the key is being erased (erasure %d), so it cannot be restored", e.ID).
			WithNext("stead keys erasures")
	}
	return problems
}

func parseHistoryQuery(values url.Values) (query api.ArchiveHistoryQuery, problem *api.Problem) {
	for name, at := range map[string]*time.Time{"since": &query.Since, "until": &query.Until} {
		if text := values.Get(name); text != "" && at.UnmarshalText([]byte(text)) != nil {
			return query, api.NewProblem(api.CodeInvalid, "%q is not a time in RFC 3339", api.Truncate(text)).InField(name)
		}
	}
	if query.After = values.Get("after"); len(query.After) > api.RestoreTextMax {
		return query, api.NewProblem(api.CodeInvalid, "it is not from an earlier page").InField("after")
	}
	query.Limit, problem = parseLimit(values, api.ArchiveHistoryDefault, api.ArchiveHistoryMax)
	return query, problem
}

// plan answers POST /v1/archive/plans.
func (g *restoreRoutes) plan(w http.ResponseWriter, r *http.Request) error {
	var asked api.RestoreRequest
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	if problem := asked.Validate(); problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(progress func(api.KeyProgress)) (any, error) {
		plans, erasing := keychange.PlanRestores(ctx, nodes, asked, progress), g.erasing()
		for i, plan := range plans {
			if problem := checkGroups(g.replica.State(), plan.Key, asked.As); problem != nil {
				plans[i] = api.RestorePlan{Key: plan.Key, Problem: problem}
			} else if key, _ := api.DecodeKey(plan.Key); erasing[api.EncodeKey(key)] != nil { // a key has several encodings
				plans[i] = api.RestorePlan{Key: plan.Key, Problem: erasing[api.EncodeKey(key)]}
			}
		}
		return api.RestorePlans{Plans: plans}, nil
	})
}

// restore answers POST /v1/archive/restore.
func (g *restoreRoutes) restore(w http.ResponseWriter, r *http.Request) error {
	var asked api.Restore
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	source, _, problem := asked.Keys()
	if problem != nil {
		return problem
	}
	if asked.ID == "" || asked.Point == "" || max(len(asked.ID), len(asked.Point), len(asked.Head), len(asked.Digest)) > api.RestoreTextMax {
		return api.NewProblem(api.CodeInvalid, "the body is not from a plan").WithNext("send the field restore of a response to POST /v1/archive/plans")
	}
	if problem := g.erasing()[api.EncodeKey(source)]; problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	cause, keys := "archive restore", []string{asked.Key}
	if asked.As != "" {
		cause, keys = cause+" --as", append(keys, asked.As)
	}
	entry, err := g.history.begin(w, r, g.owners.aim(r, nil, nil), cause, keys...) // the plan names the life
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(progress func(api.KeyProgress)) (any, error) {
		if entry.result != "" {
			return earlierRestore(asked, entry)
		}
		restored, err := keychange.RestoreKey(ctx, nodes, asked, entry.isRepeated, progress)
		result := fmt.Sprintf(restoredResult, restored.Bytes, restored.Alarms, restored.ID)
		if restored.Late != nil {
			result += fmt.Sprintf(lateResult, restored.Late.Changes)
		}
		entry.end(result, err)
		restored.Change = entry.change
		return restored, err
	})
}

// earlierRestore returns the response to a request that has succeeded before.
func earlierRestore(asked api.Restore, entry *keyEntry) (api.Restored, error) {
	restored, late := api.Restored{Key: asked.Key, As: asked.As, Deleted: asked.Deletes, Change: entry.change}, api.ChangeCount{}
	switch count, err := fmt.Sscanf(entry.result, restoredResult+lateResult, &restored.Bytes, &restored.Alarms, &restored.ID, &late.Changes); {
	case err == nil:
		restored.Late = &late
	case count < 3:
		return restored, err
	}
	return restored, nil
}
