package httpapi

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/jobdriver"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
)

const (
	// jobKeysTimeout is how long a member asks nodes about the keys of a job. Package client gives it 3 s.
	jobKeysTimeout = 2500 * time.Millisecond
	// jobKeysDelay is the time before it asks again for a slot that has refused.
	jobKeysDelay = 100 * time.Millisecond
	// failuresPageMax is how many failures a response has at most, and failureSlotsMax how many slots are asked for them at a time.
	failuresPageMax = 500
	failureSlotsMax = 512
)

// addKeys answers POST /v1/jobs/{id}/keys. What it has added stays if it fails, so a repetition has less to do.
func (g *jobRoutes) addKeys(w http.ResponseWriter, r *http.Request) error {
	var page api.JobKeys
	if problem := decodeStrict(r, &page); problem != nil {
		return problem
	}
	job, problem := g.jobOf(r)
	switch {
	case problem != nil:
		return problem
	case job.Status != api.JobPreparing:
		return api.NewProblem(api.CodeJobStatus, "job %d has the status %s, and gets no more keys", job.ID, job.Status)
	case int64(len(page.Keys)) > min(api.JobKeysPageMax, job.Listed):
		return api.NewProblem(api.CodeTooLarge, "a request adds at most %d keys to this job", min(api.JobKeysPageMax, job.Listed)).InField("keys")
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	request := jobcall.Request{Job: jobdriver.ForNodes(job), Keys: make(map[api.Slot][][]byte)}
	for _, encoded := range slices.Compact(slices.Sorted(slices.Values(page.Keys))) {
		key, err := api.DecodeKey(encoded)
		if err != nil {
			return api.NewProblem(api.CodeBadKey, "%q is %v", api.Truncate(encoded), err).InField("keys")
		}
		if problem := nodes.View().Settings.Groups.Check(key); problem != nil {
			return problem
		}
		slot := nodes.View().Slot(key)
		request.Keys[slot] = append(request.Keys[slot], key)
	}
	ctx, cancel := context.WithTimeout(ctx, jobKeysTimeout)
	defer cancel()
	added, err := g.add(r.WithContext(ctx), request)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, added)
}

// add asks until all slots have their keys, or the request's context ends.
func (g *jobRoutes) add(r *http.Request, request jobcall.Request) (added api.JobKeysAdded, _ error) {
	reason := "its node has not responded in time"
	for len(request.Keys) > 0 {
		ctx, nodes, err := g.nodes.forRequest(r)
		if err != nil {
			return added, err
		}
		if ctx.Err() != nil {
			return added, api.NewProblem(api.CodeOverloaded, "the keys of %d slots are not added yet; one of them: %s", len(request.Keys), reason)
		}
		request.Slots = slices.Sorted(maps.Keys(request.Keys))
		for _, result := range jobcall.Ask(ctx, nodes, jobcall.Add, request) {
			switch {
			case result.Problem == nil:
				added.WithoutState += result.WithoutState
				delete(request.Keys, result.Slot)
			case result.Problem.Code == api.CodeUnsupported:
				return added, result.Problem
			case ctx.Err() == nil:
				reason = result.Problem.Error()
			}
		}
		if len(request.Keys) == len(request.Slots) {
			select {
			case <-ctx.Done():
			case <-time.After(jobKeysDelay):
			}
		}
	}
	return added, nil
}

// listFailures answers GET /v1/jobs/{id}/failures, in the order of slots. A part may be empty although more follow.
func (g *jobRoutes) listFailures(w http.ResponseWriter, r *http.Request) error {
	job, problem := g.jobOf(r)
	if problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	page := failuresPage{Failures: []api.JobFailure{}, slots: nodes.View().Table.Bits.Slots()}
	if problem := page.beginAfter(r.URL.Query().Get("after")); problem != nil {
		return problem
	}
	ctx, cancel := context.WithTimeout(ctx, jobKeysTimeout)
	defer cancel()
	for began := time.Now(); page.slot < page.slots && len(page.Failures) < failuresPageMax && time.Since(began) < jobcall.BeginTime/2; {
		request := jobcall.Request{Job: jobdriver.ForNodes(job), Limit: failuresPageMax, After: map[api.Slot][]byte{api.Slot(page.slot): page.after}}
		for slot := page.slot; slot < min(page.slot+failureSlotsMax, page.slots); slot++ {
			request.Slots = append(request.Slots, api.Slot(slot))
		}
		page.add(jobcall.Ask(ctx, nodes, jobcall.Failures, request))
	}
	if page.slot < page.slots {
		page.Next = fmt.Sprintf("%d.%x", page.slot, page.after)
	}
	return writeJSON(w, http.StatusOK, page.JobFailures)
}

// failuresPage is a part of the list of failures, with the place at which the list continues.
type failuresPage struct {
	api.JobFailures
	slot, slots int
	after       []byte // the last key of the slot that is listed; nil: none is
}

func (p *failuresPage) beginAfter(cursor string) *api.Problem {
	if cursor == "" {
		return nil
	}
	number, digits, _ := strings.Cut(cursor, ".")
	slot, err := strconv.ParseUint(number, 10, 16)
	after, hexErr := hex.DecodeString(digits)
	if err != nil || hexErr != nil || int(slot) >= p.slots || len(after) > api.KeyLengthMax {
		return api.NewProblem(api.CodeInvalid, "%q is not the value of next in a response", api.Truncate(cursor)).InField("after")
	}
	p.slot, p.after = int(slot), after
	return nil
}

// add takes results until one is missing, or the page is full.
func (p *failuresPage) add(results []jobcall.Result) {
	slices.SortFunc(results, func(a, b jobcall.Result) int { return int(a.Slot) - int(b.Slot) })
	for _, result := range results {
		if int(result.Slot) != p.slot {
			return
		}
		if result.Problem != nil {
			p.Unavailable = append(p.Unavailable, result.Slot)
		}
		for _, failure := range result.Failures {
			p.Failures = append(p.Failures, failure)
			if p.after, _ = api.DecodeKey(failure.Key); len(p.Failures) == failuresPageMax {
				return
			}
		}
		p.slot, p.after = p.slot+1, nil
	}
}
