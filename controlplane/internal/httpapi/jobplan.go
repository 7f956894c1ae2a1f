package httpapi

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/jobdriver"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
)

// planPatience is how long a plan waits for slots that refuse, as during a failover.
const planPatience = 30 * time.Second

// planRestore answers POST /v1/archive/job-plan.
func (g *jobRoutes) planRestore(w http.ResponseWriter, r *http.Request) error {
	command := tenants.CreateJob{Token: rand.Uint64()}
	if problem := decodeStrict(r, &command.NewJob); problem != nil {
		return problem
	}
	state := g.replica.State()
	if command.Restore == nil {
		return api.NewProblem(api.CodeInvalid, "only a job that restores has a plan").InField("restore")
	} else if problem := checkPast(command.Restore.At); problem != nil {
		return problem
	}
	next, result := state.Preview(command)
	if result.Problem != nil {
		return result.Problem
	}
	job := next.Tenants().Jobs()[len(next.Tenants().Jobs())-1]
	if rollback := job.Restore.Rollback; rollback != nil {
		rollback.Revision = state.Tenants().Programs().Revision // nodes will not get that of a preview
	}
	return respondWithProgress(w, r, func(progress func(api.KeyProgress)) (any, error) {
		began := time.Now().UTC()
		plan, err := g.countRestores(r, job, state.Slots.Count(), progress)
		plan.Restore.Planned = cmp.Or(cmp.Or(plan.Details, new(api.RollbackDetails)).Read, began)
		return plan, err
	})
}

func checkPast(at time.Time) *api.Problem {
	if now := time.Now(); at.After(now) {
		return api.NewProblem(api.CodeInvalid, "the time is in the future: the leader's clock says %s", now.UTC().Format(time.RFC3339Nano)).InField("at")
	}
	return nil
}

// countRestores fails unless every slot has counted its keys.
func (g *jobRoutes) countRestores(r *http.Request, job tenants.Job, slots int, progress func(api.KeyProgress)) (api.JobPlan, error) {
	plan, advanced := api.JobPlan{Restore: *job.Restore}, time.Now()
	err := jobcall.ForEverySlot(r.Context(), slots, func(left []api.Slot) []jobcall.Result {
		ctx, nodes, err := g.nodes.forRequest(r)
		if err != nil {
			return nil
		}
		return jobcall.Ask(ctx, nodes, jobcall.Plan, jobcall.Request{Slots: left, Job: jobdriver.ForNodes(job)})
	}, func(results []jobcall.Result, left int) error {
		progress(api.KeyProgress{Step: fmt.Sprintf("planned %d of %d slots", slots-left, slots)})
		for _, result := range results {
			if result.Problem == nil {
				plan.Add(result.Planned)
				advanced = time.Now()
			}
		}
		for _, result := range results {
			if problem := result.Problem; problem != nil && (problem.Code == api.CodeUnsupported || time.Since(advanced) > planPatience) {
				return api.NewProblem(api.CodeNotRestorable, "%d slots cannot be planned, such as slot %d: %s", left, result.Slot, problem.Detail).
					WithNext("see stead doctor; if the bucket has lost an upload, the nodes repeat it after 180 intervals of --every")
			}
		}
		return nil
	})
	return plan, err
}
