// Package jobcall has the requests with which the control plane has the nodes work on a job, and sends them.
//
// A request names slots that one node serves, and the response has a result for each. Any request can be repeated.
package jobcall

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
)

// Verb says what a Request asks for. It is the end of the path, after api.NodeKeysPath.
type Verb string

// The verbs.
const (
	Add      Verb = "jobs/add"      // mark Keys as to do
	Plan     Verb = "jobs/plan"     // count what a job with a Restore would do
	Select   Verb = "jobs/select"   // mark the keys that such a job restores as to do; then count
	Count    Verb = "jobs/count"    // count the job's keys
	Run      Verb = "jobs/run"      // send the job's request to at most Limit keys, one after another, until one fails; then count
	Failures Verb = "jobs/failures" // list at most Limit failed keys that follow After
	Sweep    Verb = "jobs/sweep"    // delete the marks that Kept does not name
)

// BeginTime is for how long a node begins with further slots of a request, or with further keys of a slot.
const BeginTime = time.Second

// Ref identifies a job in the marks of slots.
type Ref struct {
	ID api.JobID `json:"id"`
	// Token is random. Marks in a restored backup therefore do not count for another job with the same id.
	Token uint64 `json:"token"`
}

// Job is what nodes need to know of a job.
type Job struct {
	Ref
	Request api.JobRequest  `json:"request,omitzero"` // only with Run
	Restore *api.JobRestore `json:"restore,omitempty"`
	Prefix  []byte          `json:"prefix,omitempty"`
	// OnlyMarked says that the job is for the keys that have its marks. Otherwise it is also for all keys with state.
	OnlyMarked bool `json:"only_marked,omitempty"`
	// Pass is how often the job was retried. Keys that have failed in an earlier pass are to do.
	Pass uint32 `json:"pass,omitempty"`
	// Since is the first pass whose marks count, except for failures, which always do.
	Since uint32 `json:"since,omitempty"`
}

// Request is the body of all requests.
type Request struct {
	Slots []api.Slot `json:"slots"`
	Job   Job        `json:"job,omitzero"`

	Keys  map[api.Slot][][]byte `json:"keys,omitempty"`
	Limit int                   `json:"limit,omitempty"`
	After map[api.Slot][]byte   `json:"after,omitempty"`
	// Kept has the jobs that the cluster remembers, with Ref and Since. Marks of jobs after Newest stay: the sender may be out of date.
	Kept   []Job     `json:"kept,omitempty"`
	Newest api.JobID `json:"newest,omitempty"`
}

// Result is what a request has led to in a slot.
type Result struct {
	Slot api.Slot `json:"slot"`
	// Problem says why the other fields are not known.
	Problem *api.Problem `json:"problem,omitempty"`

	api.JobCounts
	// Begun is how many of the remaining keys may have had the request before. They are run first.
	Begun int64 `json:"begun,omitempty"`
	// Refused is the code with which the node has refused a key's request. The key remains.
	Refused      api.Code          `json:"refused,omitempty"`
	WithoutState int64             `json:"without_state,omitempty"`
	Failures     []api.JobFailure  `json:"failures,omitempty"`
	Planned      api.RestoreCounts `json:"planned,omitzero"`
}

// Response is the response to all requests. It leaves out the slots with which the node has not begun within BeginTime.
type Response struct {
	Results []Result `json:"results"`
}

// Ask sends a request to the primaries of its slots at once, each with its own slots. Slots without a result have to be asked for again.
func Ask(ctx context.Context, nodes *slotclient.Client, verb Verb, request Request) []Result {
	var (
		mu      sync.Mutex
		results []Result
	)
	missing := nodes.AskPrimaries(ctx, slotclient.Rounds{Slots: request.Slots, AllAtOnce: true}, func(b *slotclient.Batch) error {
		var response Response
		asked := slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + string(verb), Body: request.only(b.Slots)}
		if err := nodes.Call(ctx, b.Node, asked, &response); err != nil {
			return err
		}
		b.Done(b.Slots...) // those that the node has left out have not failed
		mu.Lock()
		defer mu.Unlock()
		results = append(results, response.Results...)
		return nil
	})
	for _, m := range missing {
		problem, isProblem := errors.AsType[*api.Problem](m.Err)
		if !isProblem {
			problem = api.NewProblem(api.CodeOwnerFailed, "%v", m.Err)
		}
		for _, slot := range m.Slots {
			results = append(results, Result{Slot: slot, Problem: problem})
		}
	}
	return results
}

// only returns the request for some of its slots.
func (r Request) only(slots []api.Slot) Request {
	all := r.Keys
	r.Slots, r.Keys = slots, make(map[api.Slot][][]byte)
	for _, slot := range slots {
		if keys := all[slot]; keys != nil {
			r.Keys[slot] = keys
		}
	}
	return r
}

// everySlotDelay is the time before slots are asked again, if none of them has had a result.
const everySlotDelay = 250 * time.Millisecond

// ForEverySlot calls ask until each of a ring's slots has had a result without a problem. take gets the results of each call, also those
// with a problem, and how many slots are left. Its error ends the asking.
func ForEverySlot(ctx context.Context, slots int, ask func([]api.Slot) []Result, take func(results []Result, left int) error) error {
	left := make(map[api.Slot]bool, slots)
	for slot := range slots {
		left[api.Slot(slot)] = true
	}
	for len(left) > 0 {
		before, results := len(left), ask(slices.Sorted(maps.Keys(left)))
		for _, result := range results {
			if result.Problem == nil {
				delete(left, result.Slot)
			}
		}
		if err := take(results, len(left)); err != nil {
			return err
		}
		if len(left) == before {
			if err := pace.Sleep(ctx, everySlotDelay); err != nil {
				return err
			}
		}
	}
	return nil
}
