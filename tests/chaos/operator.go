//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	planAttempts   = 5
	tenantCount    = 4
	rollbackKinds  = 4                        // see chooseRollback
	operatorPause  = 2 * time.Second          // between two steps, so that clients write
	commandTimeout = 3 * time.Minute          // a rollback waits while the bucket is away
	lateEffectMax  = proxyDeadline + applyMax // how long after its failure a command may take effect, as for the load
)

// operator deploys a program for some tenants, rolls it back, and gives their names to new owners. It runs one command at a time.
type operator struct {
	*experiment
	program string // differs after an interruption, as do the keys, because the checks keep nothing on disk
	tenants []*tenant
	random  *rand.Rand
	writes  atomic.Int64 // the last id
}

func newOperator(e *experiment) *operator {
	o := &operator{experiment: e, program: fmt.Sprint("app-", time.Now().Unix()), random: rand.New(rand.NewPCG(e.config.Seed, 11))}
	for i := range tenantCount {
		o.tenants = append(o.tenants, &tenant{key: fmt.Sprint(o.program, "-", i), isLeaving: true, secrets: map[string]int{}})
	}
	return o
}

// run works until ctx ends. It calls fail for a violation.
func (o *operator) run(ctx context.Context, fail context.CancelCauseFunc) {
	var clients sync.WaitGroup
	defer clients.Wait()
	report := func(err error) {
		if errors.Is(err, ErrViolation) {
			fail(err)
		}
	}
	_ = repeat(ctx, func() error { return o.deploy(ctx) }) // it fails only if ctx ends
	for _, t := range o.tenants {
		report(o.replaceOwner(ctx, t))
		clients.Go(func() { report(o.runClient(ctx, t)) })
	}
	for round := 0; ctx.Err() == nil; round++ {
		_ = pace.Sleep(ctx, operatorPause)
		o.rollOut(ctx)
		report(o.changeTenant(ctx))
		asked, only := o.chooseRollback(ctx, round)
		o.rollBack(ctx, asked, only)
		report(o.changeTenant(ctx))
		if asked.isUndo = true; round < rollbackKinds || o.random.IntN(4) > 0 {
			o.rollBack(ctx, asked, only)
		}
	}
}

// finish ends what the operator has left unfinished, and checks that every tenant serves.
func (o *operator) finish(ctx context.Context) error {
	o.log.Printf("checking %d tenants", len(o.tenants))
	ctx, cancel := context.WithTimeout(ctx, commandTimeout+timeout)
	defer cancel()
	err := errors.Join(o.awaitJobs(ctx), repeat(ctx, func() error { return o.deploy(ctx) }))
	for _, t := range o.tenants {
		if err == nil && t.isLeaving {
			err = o.replaceOwner(ctx, t)
		}
		if err == nil {
			err = repeat(ctx, func() error { return o.write(ctx, t) })
		}
		if err != nil {
			return fmt.Errorf("cannot finish with %s: %w", t.key, err)
		}
	}
	return nil
}

func (o *operator) deploy(ctx context.Context, flags ...string) error {
	dir := o.cluster.path("release")
	program, err := os.Executable()
	if err := errors.Join(err, os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/version", []byte(time.Now().String()), 0o644)); err != nil {
		return err
	}
	args := []string{"deploy", o.program, "--dir", dir, "--message", "chaos", "--env", "SECRET={secret}"}
	return o.command(ctx, deploys, slices.Concat(args, flags, []string{"--", program})...)
}

// rollOut deploys a release for all keys, or as a canary, which it mostly promotes.
func (o *operator) rollOut(ctx context.Context) {
	if o.random.IntN(2) == 0 {
		_ = o.deploy(ctx) // the next round deploys again
	} else if o.deploy(ctx, "--canary", "50%") == nil {
		o.count(canaries, 1)
		_ = pace.Sleep(ctx, operatorPause)
		if o.random.IntN(4) > 0 {
			_ = o.command(ctx, promotions, "programs", "promote", o.program)
		}
	}
}

// chooseRollback takes the kinds in turn: with data or without, for all keys or for one. A nil tenant stands for all.
func (o *operator) chooseRollback(ctx context.Context, round int) (asked rollback, only *tenant) {
	asked = rollback{withData: round%2 == 0, began: time.Now()}
	if round%rollbackKinds >= 2 {
		t := o.tenants[o.random.IntN(tenantCount)]
		t.do(func() { asked.release = t.last.Release })
		return asked, t
	}
	within, cancel := context.WithTimeout(ctx, longTimeout)
	defer cancel()
	list, _ := o.cluster.client.Programs(within) // without a release, nothing is rolled back
	program, _ := list.Program(o.program)
	asked.release = program.Last(api.Release.CanRun).Number
	return asked, nil
}

// rollBack runs a rollback or an undo. It returns when that can change no key any more.
func (o *operator) rollBack(ctx context.Context, asked rollback, only *tenant) {
	if asked.release == 0 {
		return
	}
	args, kind := []string{"programs", "rollback", o.program, "--release", strconv.Itoa(asked.release)}, codeRollbacks
	switch {
	case asked.isUndo && asked.withData:
		args, kind = append(args, "--undo"), dataUndos
	case asked.isUndo:
		args, kind = append(args, "--undo"), codeUndos
	case asked.withData:
		args, kind = append(args, "--with-data"), dataRollbacks
	}
	mayRestore := asked.withData || asked.isUndo
	concerned := slices.DeleteFunc(slices.Clone(o.tenants), func(t *tenant) bool { return t.isPinned && mayRestore })
	if only != nil {
		args, concerned = append(args, "--key", only.key), []*tenant{only}
	}
	for _, t := range concerned {
		t.do(func() { t.rollbacks = append(t.rollbacks, asked) })
	}
	if err := o.commandWithPlan(ctx, kind, append(args, "--yes")); err != nil && mayRestore {
		_ = o.awaitJobs(ctx) // it fails only if ctx ends
		_ = pace.Sleep(ctx, lateEffectMax)
	} else if err == nil && only != nil && !asked.isUndo {
		o.count(keyRollbacks, 1)
	}
	if o.awaitJobs(ctx) == nil { // otherwise the run is over
		for _, t := range concerned {
			t.do(func() { t.rollbacks[len(t.rollbacks)-1].ended = time.Now() })
		}
	}
}

// commandWithPlan repeats a command whose plan has failed, and which has thus changed nothing. The bucket has a fault about half of the time.
func (o *operator) commandWithPlan(ctx context.Context, kind string, args []string) (err error) {
	for range planAttempts {
		if err = o.command(ctx, kind, args...); err == nil || !strings.Contains(err.Error(), "cannot plan the restore") {
			break
		}
	}
	return err
}

// awaitJobs returns when no job can change a key. It cancels those that their failures have paused.
func (o *operator) awaitJobs(ctx context.Context) error {
	return repeat(ctx, func() error {
		within, cancel := context.WithTimeout(ctx, longTimeout)
		defer cancel()
		list, err := o.cluster.client.Jobs(within)
		for _, job := range list.Jobs {
			if job.Status == api.JobPaused {
				_, _ = o.cluster.client.CancelJob(within, job.ID) // the next attempt sees the result
			}
			if job.Active || !job.Status.HasEnded() {
				return fmt.Errorf("job %d is %s: %s", job.ID, job.Status, job.Detail)
			}
		}
		return err
	})
}

// command runs stead, logs the result, and counts a success as kind, unless that is empty.
func (o *operator) command(ctx context.Context, kind string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	if _, err := o.cluster.runCommand(ctx, args...); err != nil {
		o.log.Printf("operator: %s", strings.Join(strings.Fields(err.Error()), " "))
		return err
	}
	if o.log.Printf("operator: stead %s", strings.Join(args, " ")); kind != "" {
		o.count(kind, 1)
	}
	return nil
}

func (o *operator) count(kind string, by int) { o.counts.do(func(t *Tally) { t.Operator[kind] += by }) }

// repeat calls try until it succeeds or finds a violation, or ctx ends.
func repeat(ctx context.Context, try func() error) error {
	err := ctx.Err()
	for ; ctx.Err() == nil; _ = pace.Sleep(ctx, time.Second) {
		if err = try(); err == nil || errors.Is(err, ErrViolation) {
			return err
		}
	}
	return errors.Join(ErrNotHealed, err)
}
