package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/durable"
)

const (
	retryInterval  = 200 * time.Millisecond
	drainInterval  = time.Second      // far below api.RestartDrainLease
	reportInterval = 15 * time.Second // between two messages about what a step waits for
	doctorPatience = 10 * time.Second // for failures that a restart has just caused
)

// Options configure Apply.
type Options struct {
	ArchiveOf         func(spec.Section) api.ArchiveEnable // reads a section of that name
	Person            string                               // who applies
	Build             plan.Build                           // of this binary
	DryRun            bool
	RenewCertificates bool                        // also those that are far from their end
	NewCluster        bool                        // found a cluster although there was one
	Recover           bool                        // give up machines that the cluster cannot do without
	Timeout           time.Duration               // for each script, with its repetitions
	DrainTimeout      time.Duration               // for the rooms of a node to end before it restarts
	Confirm           func(question string) error // is called before a plan that removes or undoes something
	Deploy            func(flags []string) error  // runs stead deploy for the file's image
	Stdout, Stderr    io.Writer                   // for the plan and the doctor's report; for progress
}

func (o *Options) say(format string, args ...any) { fmt.Fprintf(o.Stderr, format+"\n", args...) }

// applier follows plans, and keeps the record of what it has applied.
type applier struct {
	dir      *Directory
	options  *Options
	fleet    *fleet
	surveyor *surveyor
}

// Apply makes the machines equal to the file, whose settings must have been checked. It can be repeated after any failure.
func (d *Directory) Apply(ctx context.Context, options Options) error {
	if d.hasSecrets() { // the machines have locks too
		lock, err := durable.LockDir(d.secret(""))
		if errors.Is(err, durable.ErrLocked) {
			return errors.New("another stead setup apply runs in this directory")
		} else if err != nil {
			return err
		}
		defer func() { _ = lock.Unlock() }() // it ends with the process, too
	}
	s := newSurveyor(d, &options)
	defer s.fleet.close()
	a := &applier{dir: d, options: &options, fleet: s.fleet, surveyor: s}
	options.say("checking the machines")
	if err := s.survey(ctx); err != nil {
		return err
	}
	for stage := plan.Stage(0); ; {
		done, err := a.converge(ctx, stage)
		switch {
		case err != nil || options.DryRun:
			return err
		case done.Stage == plan.StageLast:
			return a.finish(ctx, done)
		}
		if stage, err = done.Stage, s.askMachines(ctx); err != nil {
			return err
		}
	}
}

// converge makes the plan that follows a stage, shows it, and follows it.
func (a *applier) converge(ctx context.Context, after plan.Stage) (p plan.Plan, err error) {
	if p, err = a.surveyor.makePlan(ctx); err != nil {
		return p, err
	} else if p.Stage <= after {
		return p, errors.New("the members do not keep responding: see journalctl -u stead-control on their machines")
	}
	if _, err := io.WriteString(a.options.Stdout, p.String()); err != nil || a.options.DryRun {
		return p, err
	}
	if question := p.Question(); question != "" {
		if err := a.options.Confirm(question); err != nil {
			return p, err
		}
	}
	if err := a.begin(ctx, p); err != nil {
		return p, err
	}
	return p, a.followPlan(ctx, p)
}

// begin records what a plan is about to do.
func (a *applier) begin(ctx context.Context, p plan.Plan) error {
	r, in := &a.dir.record, &a.surveyor.input
	r.Machines, r.Founded, r.Rebuilds, r.Settings = a.surveyor.all(), r.Founded || in.Cluster != nil, in.Rebuilds, p.Settings
	for _, m := range p.Members { // until the end, commands try both the old and the new members
		if p.Stage == plan.StageLast && !slices.ContainsFunc(r.Members, func(old spec.Machine) bool { return old.Address == m.Address }) {
			r.Members = append(r.Members, m)
		}
	}
	if err := a.saveRecord(ctx); err != nil || !a.dir.hasRootKey() {
		return err
	}
	return a.dir.renewOperator(a.options.RenewCertificates)
}

// finish forgets the machines that have left, tries a tenant, and runs the doctor. Settings count as applied only if the tenant responds,
// so taking back one that has failed needs no confirmation.
func (a *applier) finish(ctx context.Context, done plan.Plan) error {
	a.dir.record.Machines, a.dir.record.Members, a.dir.record.Rebuilds = a.dir.Machines, done.Members, false
	if err := a.recordCluster(ctx, done.Members); err != nil {
		return err
	}
	if err := a.saveRecord(ctx); err != nil {
		return err
	}
	for _, trial := range done.Trials {
		if _, err := a.fleet.runAll(ctx, trial, trial.Scripts); err != nil {
			return fmt.Errorf("all steps are done, but this has failed: %s: %w", trial.Title, err)
		}
	}
	a.dir.record.Settings = a.dir.record.Settings.Completed()
	if err := a.saveRecord(ctx); err != nil {
		return err
	}
	return a.runDoctor(ctx, done)
}

// runDoctor takes warnings for no failure: one machine always has some.
func (a *applier) runDoctor(ctx context.Context, done plan.Plan) error {
	for begun := time.Now(); ; time.Sleep(retryInterval) {
		report, err := a.fleet.run(ctx, done.Members[0].Name, plan.Ask(done.Members, "stead", "doctor"), nil)
		switch {
		case report == "" && err != nil:
			return fmt.Errorf("cannot run the doctor: %w", err)
		case exitCode(err) <= 1:
			_, err = fmt.Fprintf(a.options.Stdout, "\n%s", report)
			return err
		case time.Since(begun) > doctorPatience:
			fmt.Fprintf(a.options.Stdout, "\n%s", report)
			return errors.New("all steps are done, but the doctor finds a failure")
		}
	}
}

// recordCluster remembers the cluster's id, unless a restore is yet to change it.
func (a *applier) recordCluster(ctx context.Context, members []spec.Machine) error {
	a.dir.record.Cluster = ""
	if a.surveyor.input.Rebuilds {
		return nil
	}
	var cluster api.Cluster
	output, err := a.fleet.run(ctx, members[0].Name, plan.Ask(members, "retry", "stead", "cluster", "show", "--output=json"), nil)
	err = cmp.Or(err, json.Unmarshal([]byte(output), &cluster))
	a.dir.record.Cluster = cluster.Cluster
	return err
}
