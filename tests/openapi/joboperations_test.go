package openapi

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
)

const jobsTag = "jobs"

var (
	jobCodes = []api.Code{api.CodeJobUnknown, api.CodeJobStatus}
	// jobNode has a failed key in slot 0, and never runs the one that remains.
	jobNode = nodeResponses{
		string(jobcall.Add):      forEachSlot(jobcall.Result{WithoutState: 1}),
		string(jobcall.Count):    forEachSlot(jobcall.Result{Failed: 1, Remaining: 1}),
		string(jobcall.Run):      http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { api.NewProblem(api.CodeSlotMoving, "").WriteTo(w) }),
		string(jobcall.Failures): forEachSlot(jobcall.Result{Failures: []api.JobFailure{{Key: "acme", Status: 500, Response: "no", Time: time.Now()}}}),
	}
)

var jobOperations = []operation{
	{
		endpoint: "POST /v1/jobs", id: "createJob", tag: jobsTag, write: true, node: jobNode,
		summary: "Have the cluster send a request to each key, or restore each. A job with a list waits until it has its keys and is resumed.",
		body:    api.NewJob{}, responses: responses{201: jsonOf(api.Job{})}, codes: []api.Code{api.CodeBadKey, api.CodeTooManyJobs, api.CodeUnsupported},
		requests: []apiRequest{
			{body: `{"request": {"method": "POST", "path": "/t/{key}/migrate"}, "listed": 2, "rate": 0.5}`, status: 201},
			{body: `{"request": {"method": "POST", "path": "/t/{tenant}"}}`, status: 400},
			{body: `{"request": {"method": "POST", "path": "/x", "headers": {"X-Shard-Key": "acme"}}}`, status: 400},
			{body: `{"request": {"method": "POST", "path": "/x"}, "listed": 1000001}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/jobs/{id}/keys", id: "addJobKeys", tag: jobsTag, node: jobNode,
		summary: "Add up to 10,000 keys to the list of a job that is preparing. After overloaded, repeat the request.",
		body:    api.JobKeys{}, responses: responses{200: jsonOf(api.JobKeysAdded{})}, codes: append(jobCodes, api.CodeBadKey, api.CodeOverloaded),
		requests: []apiRequest{
			{path: "/v1/jobs/1/keys", body: `{"keys": ["acme", "a%20b"]}`, status: 200}, {path: "/v1/jobs/1/keys", body: `{"keys": ["a b"]}`, status: 400},
		},
	},
	{
		endpoint: "GET /v1/jobs", id: "listJobs", tag: jobsTag, query: []string{"consistency"}, node: jobNode,
		summary:   "List the jobs that the cluster remembers. Only operators get their requests and prefixes.",
		responses: responses{200: jsonOf(api.Jobs{})}, requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "GET /v1/jobs/{id}", id: "getJob", tag: jobsTag, query: []string{"consistency"}, node: jobNode,
		summary: "Return a job, with its progress.", responses: responses{200: jsonOf(api.Job{})}, codes: jobCodes[:1],
		requests: []apiRequest{{path: "/v1/jobs/1", status: 200}, {path: "/v1/jobs/2", status: 404}, {path: "/v1/jobs/x", status: 400}},
	},
	{
		endpoint: "GET /v1/jobs/{id}/failures", id: "listJobFailures", tag: jobsTag, query: []string{"next_keys", "consistency"}, node: jobNode,
		summary:   "List up to 500 failed keys of a job, with their responses. A page may be empty although more follow.",
		responses: responses{200: jsonOf(api.JobFailures{})}, codes: jobCodes[:1],
		requests: []apiRequest{{path: "/v1/jobs/1/failures", status: 200}, {path: "/v1/jobs/1/failures?after=acme", status: 400}},
	},
	{
		endpoint: "POST /v1/jobs/{id}/resume", id: "resumeJob", tag: jobsTag, write: true, node: jobNode,
		summary: "Start a job that is preparing, continue one that is paused, or change the limits of one that runs.",
		body:    api.JobOptions{}, responses: responses{200: jsonOf(api.Job{})}, codes: jobCodes,
		requests: []apiRequest{{path: "/v1/jobs/1/resume", body: `{"rate": -1}`, status: 400}, {path: "/v1/jobs/1/resume", body: `{"max_failures": 9}`, status: 200}},
	},
	{
		endpoint: "POST /v1/jobs/{id}/pause", id: "pauseJob", tag: jobsTag, write: true, node: jobNode,
		summary:   "Pause a job. Requests may be in progress as long as it is active.",
		responses: responses{200: jsonOf(api.Job{})}, codes: jobCodes, requests: []apiRequest{{path: "/v1/jobs/1/pause", status: 200}},
	},
	{
		endpoint: "POST /v1/jobs/{id}/retry", id: "retryJob", tag: jobsTag, write: true, node: jobNode,
		summary: "Send the request again to the failed keys of a job that has failed or is paused. A paused job then continues.",
		body:    api.JobOptions{}, responses: responses{200: jsonOf(api.Job{})}, codes: append(jobCodes, api.CodeTooManyJobs),
		requests: []apiRequest{{path: "/v1/jobs/1/retry", body: `{}`, status: 200}, {path: "/v1/jobs/1/retry", body: `{}`, status: 409}},
	},
	{
		endpoint: "POST /v1/jobs/{id}/cancel", id: "cancelJob", tag: jobsTag, write: true, node: jobNode,
		summary:   "End a job. Requests may be in progress as long as it is active.",
		responses: responses{200: jsonOf(api.Job{})}, codes: jobCodes, requests: []apiRequest{{path: "/v1/jobs/1/cancel", status: 200}},
	},
}

// forEachSlot responds with a result for the first slot of a request, and an empty one for the others.
func forEachSlot(first jobcall.Result) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var request jobcall.Request
		_ = json.NewDecoder(r.Body).Decode(&request)
		results := make([]jobcall.Result, len(request.Slots))
		results[0] = first
		for i, slot := range request.Slots {
			results[i].Slot = slot
		}
		_ = json.NewEncoder(w).Encode(jobcall.Response{Results: results})
	}
}

// awaitJobFailure waits until the job that was resumed has counted its failed key, which the retry needs.
func awaitJobFailure(m member) {
	m.await("/v1/jobs/1", func(_ int, body []byte) bool {
		var job api.Job
		return json.Unmarshal(body, &job) == nil && job.Failed > 0
	})
}
