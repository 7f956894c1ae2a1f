//go:build e2e && linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

const (
	signUpCount   = 1000
	signUpClients = 8
)

// signUpRush is many sign-ups during faults. Each tenant has two visitors who want its name, and each repeats its request until it knows.
type signUpRush struct {
	signUpCluster
	ctx         context.Context
	done        atomic.Int64
	repetitions atomic.Int64 // after a failure
	winners     [signUpCount]signUpWinner
}

type signUpWinner struct {
	idempotencyKey string
	created        api.KeyCreated
}

func rushName(i int) string { return fmt.Sprintf("t%04d", i) }

func TestThousandSignUpsDuringKills(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startSignUps(t, cluster.Options{Members: 3, NodeArgs: []string{"--awake-max", "30"}}, 3)
	c.run(firstRelease)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute) // it only ends a test that hangs
	r := &signUpRush{signUpCluster: c, ctx: ctx}
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	clients.Go(func() { r.forEach(r.compete) })

	r.killBetween(150, 250, func() []*cluster.Process { return []*cluster.Process{c.Members[c.Leader()]} })
	r.killBetween(350, 450, func() []*cluster.Process { return c.sidecars[:1] })
	r.killBetween(700, 800, func() []*cluster.Process { return []*cluster.Process{c.Members[c.Leader()], c.sidecars[0]} })
	clients.Wait()
	if t.Failed() {
		return
	}
	c.Settle()
	var names []string
	for i := range signUpCount {
		names = append(names, rushName(i))
	}
	c.wantTenants(names...)
	r.forEach(r.checkTenant)
	c.wantTenants(names...)
	t.Logf("%d whole tenants; %d requests were repeated after a failure", len(names), r.repetitions.Load())
}

// killBetween kills processes after some sign-ups, and starts them again after some more.
func (r *signUpRush) killBetween(from, to int64, choose func() []*cluster.Process) {
	r.awaitDone(from)
	victims := choose()
	for _, victim := range victims {
		victim.Kill()
	}
	r.awaitDone(to)
	for _, victim := range victims {
		victim.Start()
	}
}

func (r *signUpRush) awaitDone(count int64) {
	for done := r.done.Load(); done < count && !r.t.Failed(); done = r.done.Load() {
		wait.For(r.t, "another sign-up", func() bool { return r.done.Load() > done || r.t.Failed() })
	}
}

// forEach calls do for each tenant, on several goroutines, until one fails.
func (r *signUpRush) forEach(do func(i int) error) {
	var next atomic.Int64
	var clients sync.WaitGroup
	defer clients.Wait()
	for range signUpClients {
		clients.Go(func() {
			for i := int(next.Add(1)) - 1; i < signUpCount && !r.t.Failed(); i = int(next.Add(1)) - 1 {
				if err := do(i); err != nil {
					r.t.Errorf("%s: %v", rushName(i), err)
				}
			}
		})
	}
}

// compete has one visitor click twice, while another one asks for the same name. One of them gets it, with equal responses.
func (r *signUpRush) compete(i int) error {
	defer r.done.Add(1)
	visitors := []string{rushName(i) + "-first", rushName(i) + "-first", rushName(i) + "-second"}
	results, failures := make([]api.KeyCreated, len(visitors)), make([]error, len(visitors))
	var asking sync.WaitGroup
	for n, visitor := range visitors {
		asking.Go(func() { results[n], failures[n] = r.insist(i, visitor) })
	}
	asking.Wait()
	if slices.ContainsFunc(failures, func(err error) bool { return err != nil }) {
		return fmt.Errorf("the requests have failed: %v", failures)
	}
	isRepetitionEqual := results[0].Life == results[1].Life && results[0].Change == results[1].Change
	hasOneWinner := (results[0].Life == "") != (results[2].Life == "")
	if !isRepetitionEqual || !hasOneWinner {
		return fmt.Errorf("the visitors have got %+v", results)
	}
	winner := slices.IndexFunc(results, func(created api.KeyCreated) bool { return created.Life != "" })
	r.winners[i] = signUpWinner{visitors[winner], results[winner]}
	return nil
}

// insist repeats a request at random members until it has created the tenant, or the name is taken. Then the result is zero.
func (r *signUpRush) insist(i int, idempotencyKey string) (created api.KeyCreated, final error) {
	err := wait.Poll(r.ctx, func() error {
		got, err := r.signUp(r.ctx, rand.IntN(len(r.APIs)), tenantRequest(rushName(i)), idempotencyKey)
		problem := &api.Problem{}
		_ = json.Unmarshal(got.body, problem)
		isUnknown := problem.Code == api.CodeAmbiguous || problem.Code == api.CodeOutcomeUnknown
		switch {
		case err != nil || isUnknown || problem.Retryable():
			r.repetitions.Add(1)
			return fmt.Errorf("%d %s, %v", got.status, got.body, err)
		case got.status == http.StatusOK:
			final = json.Unmarshal(got.body, &created)
		case problem.Code != api.CodeKeyExists:
			final = fmt.Errorf("%d %s", got.status, got.body)
		}
		return nil
	})
	if err != nil {
		return created, err
	}
	return created, final
}

// checkTenant expects that the winner's request still gets its response, and that the tenant has that life and serves.
func (r *signUpRush) checkTenant(i int) error {
	first := r.winners[i].created
	again, err := r.insist(i, r.winners[i].idempotencyKey)
	if err != nil || again.Life != first.Life || again.Change != first.Change {
		return fmt.Errorf("a repetition gets %+v, not %+v: %v", again, first, err)
	}
	detail, err := r.Client.Key(r.ctx, []byte(rushName(i)))
	if err != nil || detail.Process == nil || detail.Process.Settings == nil || detail.Process.Settings.Life != first.Life {
		return fmt.Errorf("the key is %+v, and lacks the life %s: %v", detail.Process, first.Life, err)
	}
	return r.checkServes(rushName(i))
}
