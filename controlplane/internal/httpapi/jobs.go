package httpapi

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
)

// jobCheckTimeout is how long a new job waits for a node to say that it cannot run it. Without a response, the job finds out later.
const jobCheckTimeout = time.Second

// jobRoutes create, show and change jobs. The leader runs them: see package jobdriver.
type jobRoutes struct {
	replica  Replica
	commands *commandWriter
	nodes    *keyNodes
}

func (g *jobRoutes) routes() []route {
	routes := []route{
		{"POST", "/v1/jobs", onLeader, g.create},
		{"GET", "/v1/jobs", onLeaderOrStale, g.list},
		{"GET", "/v1/jobs/{id}", onLeaderOrStale, g.get},
		{"POST", archivePrefix + "job-plan", onLeader, g.planRestore},
		{"POST", "/v1/jobs/{id}/keys", onLeader, g.addKeys},
		{"GET", "/v1/jobs/{id}/failures", onLeaderOrStale, g.listFailures},
	}
	for _, action := range []tenants.JobAction{tenants.PauseJob, tenants.ResumeJob, tenants.RetryJob, tenants.CancelJob} {
		routes = append(routes, route{"POST", "/v1/jobs/{id}/" + string(action), onLeader, func(w http.ResponseWriter, r *http.Request) error {
			return g.change(w, r, action)
		}})
	}
	return routes
}

// create answers POST /v1/jobs.
func (g *jobRoutes) create(w http.ResponseWriter, r *http.Request) error {
	command := tenants.CreateJob{Token: rand.Uint64()}
	if problem := decodeStrict(r, &command.NewJob); problem != nil {
		return problem.InField(strings.TrimPrefix(problem.Field, "JobOptions.")) // JSON does not have the name of an embedded type
	}
	if problem := command.Validate(); problem != nil {
		return problem
	}
	if problem := g.check(r, command.NewJob); problem != nil {
		return problem
	}
	result, err := g.commands.propose(w, r, command)
	if err != nil {
		return err
	}
	for _, job := range slices.Backward(g.replica.State().Tenants().Jobs()) {
		if job.Change == result.Change {
			return writeJSON(w, http.StatusCreated, job.Job)
		}
	}
	return api.NewProblem(api.CodeJobUnknown, "an earlier request with this key has created the job, and the cluster has forgotten it")
}

// check refuses a job that would fail for every key.
func (g *jobRoutes) check(r *http.Request, job api.NewJob) *api.Problem {
	state := g.replica.State()
	samples := []string{"key1", "key2"} // the request may have one of them by chance
	if groups := state.Settings.Groups; groups > 0 {
		samples = []string{groups.Name(0), groups.Name(int(groups) - 1)}
		if problem := checkGroupPrefix(groups, job.Prefix); problem != nil {
			return problem
		}
	}
	if job.Restore != nil {
		return checkPast(job.Restore.At)
	}
	for _, key := range samples {
		if _, problem := jobcall.RequestFor(state.Settings, job.Request, []byte(key)); problem != nil {
			return problem
		}
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil || !state.HandsOver() {
		return nil // the command says what is missing
	}
	ctx, cancel := context.WithTimeout(ctx, jobCheckTimeout)
	defer cancel()
	for _, result := range jobcall.Ask(ctx, nodes, jobcall.Count, jobcall.Request{Slots: []api.Slot{0}, Job: jobcall.Job{OnlyMarked: job.Listed > 0}}) {
		if result.Problem != nil && result.Problem.Code == api.CodeUnsupported {
			return result.Problem
		}
	}
	return nil
}

// list answers GET /v1/jobs.
func (g *jobRoutes) list(w http.ResponseWriter, r *http.Request) error {
	list := api.Jobs{Jobs: []api.Job{}}
	for _, job := range slices.Backward(g.replica.State().Tenants().Jobs()) {
		list.Jobs = append(list.Jobs, shownJob(r, job))
	}
	return writeJSON(w, http.StatusOK, list)
}

// get answers GET /v1/jobs/{id}.
func (g *jobRoutes) get(w http.ResponseWriter, r *http.Request) error {
	job, problem := g.jobOf(r)
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, shownJob(r, job))
}

// change answers POST /v1/jobs/{id}/pause, resume, retry and cancel.
func (g *jobRoutes) change(w http.ResponseWriter, r *http.Request, action tenants.JobAction) error {
	command, body := tenants.ChangeJob{Do: action}, any(&struct{}{})
	if action == tenants.ResumeJob || action == tenants.RetryJob {
		body = &command.JobOptions
	}
	if problem := decodeStrict(r, body); problem != nil {
		return problem
	}
	job, problem := g.jobOf(r)
	if problem != nil {
		return problem
	}
	command.ID = job.ID
	if _, err := g.commands.propose(w, r, command); err != nil {
		return err
	}
	return g.get(w, r)
}

func (g *jobRoutes) jobOf(r *http.Request) (tenants.Job, *api.Problem) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 53)
	if err != nil {
		return tenants.Job{}, api.NewProblem(api.CodeInvalid, "%q is not the number of a job", api.Truncate(r.PathValue("id"))).InField("id")
	}
	return g.replica.State().Tenants().Job(api.JobID(id))
}

func shownJob(r *http.Request, job tenants.Job) api.Job {
	if !seesKeys(r) {
		job.Request, job.Restore, job.Prefix = nil, nil, ""
	}
	return job.Job
}
