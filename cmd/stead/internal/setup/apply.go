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
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/archive"
)

const (
	retryInterval  = 200 * time.Millisecond
	reportInterval = 15 * time.Second // between two messages about what a step waits for
	doctorPatience = 10 * time.Second // for failures that a restart has just caused
)

// Options configure Apply.
type Options struct {
	Archive           api.ArchiveEnable // the file's section of that name
	DryRun            bool
	RenewCertificates bool          // also those that are far from their end
	NewCluster        bool          // found a cluster although there was one
	Timeout           time.Duration // for each script, with its repetitions
	Confirm           func() error  // is called before a plan that removes something
	Stdout, Stderr    io.Writer     // for the plan and the doctor's report; for progress
}

type applier struct {
	*Directory
	Options
	input    plan.Input
	sessions map[string]*session // by machine
}

// Apply makes the machines equal to the file, whose settings must have been checked. It can be repeated after any failure.
func (d *Directory) Apply(ctx context.Context, options Options) error {
	a := &applier{Directory: d, Options: options, sessions: map[string]*session{}}
	if err := a.readInput(); err != nil {
		return err
	}
	lock, err := durable.LockDir(d.secret(""))
	if errors.Is(err, durable.ErrLocked) {
		return errors.New("another stead setup apply runs in this directory")
	} else if err != nil {
		return err
	}
	defer func() {
		for _, s := range a.sessions {
			s.close()
		}
		_ = lock.Unlock() // it ends with the process, too
	}()
	a.say("checking the machines")
	if err := a.connect(ctx); err != nil {
		return err
	}
	if err := a.readPackages(); err != nil {
		return err
	}
	done, err := a.converge(ctx)
	if err == nil && done.IsPartial && !a.DryRun {
		if err = a.askMachines(ctx); err == nil {
			done, err = a.converge(ctx)
		}
	}
	if err != nil || a.DryRun {
		return err
	}
	return a.finish(ctx, done)
}

func (a *applier) readInput() (err error) {
	a.input = plan.Input{
		Archive: a.Archive, WasFounded: a.record.Founded, ClusterID: a.record.Cluster,
		Rebuilds: a.NewCluster || a.record.Rebuilds, Renews: a.RenewCertificates, Now: time.Now(),
		Facts: map[string]*plan.Facts{}, Packages: map[string]plan.Package{},
		Leaving: slices.DeleteFunc(slices.Clone(a.record.Machines), func(m spec.Machine) bool { return spec.Includes(a.Machines, m.Name) }),
	}
	if a.input.Layout, err = a.layout(a.all()); err != nil || a.Archive.URL == "" {
		return err
	}
	key, err := archive.LoadKey(a.secret(archiveKeyName))
	a.input.ArchiveKeyIDs = key.IDs()
	return err
}

func (a *applier) all() []spec.Machine { return slices.Concat(a.Machines, a.input.Leaving) }

// converge makes a plan, shows it, and follows it.
func (a *applier) converge(ctx context.Context) (p plan.Plan, err error) {
	if a.input.Cluster, err = a.askCluster(ctx); err != nil {
		return p, err
	}
	if p, err = plan.Make(a.input); err != nil {
		return p, err
	}
	if _, err := io.WriteString(a.Stdout, p.String()); err != nil || a.DryRun {
		return p, err
	}
	if p.Removes {
		if err := a.Confirm(); err != nil {
			return p, err
		}
	}
	a.record.Machines, a.record.Founded = a.all(), a.record.Founded || a.input.Cluster != nil
	a.record.Rebuilds = a.input.Rebuilds
	for _, m := range p.Members { // until the end, commands try both the old and the new members
		if !slices.ContainsFunc(a.record.Members, func(old spec.Machine) bool { return old.Address == m.Address }) {
			a.record.Members = append(a.record.Members, m)
		}
	}
	if err := errors.Join(a.saveRecord(), a.renewOperator(a.RenewCertificates)); err != nil {
		return p, err
	}
	for i, step := range p.Steps {
		a.say("[%d/%d] %s", i+1, len(p.Steps), step.Title)
		if err := a.follow(ctx, step); err != nil {
			return p, fmt.Errorf("stopped at step %d (%s): %w\nstead setup apply continues from here", i+1, step.Title, err)
		}
	}
	return p, nil
}

func (a *applier) follow(ctx context.Context, step plan.Step) error {
	for _, script := range step.Scripts {
		if _, err := a.run(ctx, step.Machine, script, step.Input); err != nil {
			return err
		}
		if said := a.sessions[step.Machine].said; step.Warns && said != "" {
			a.say("%s", said)
		}
	}
	if !step.Founds {
		return nil
	}
	a.record.Founded = true
	return a.saveRecord()
}

// run runs a script on a machine until it no longer asks to be repeated.
func (a *applier) run(ctx context.Context, machine, script string, input []byte) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, a.Timeout, fmt.Errorf("not done within --timeout %v", a.Timeout))
	defer cancel()
	reason, reported := "", time.Now()
	for {
		output, err := a.sessions[machine].run(ctx, script, input)
		if err != nil && ctx.Err() != nil && reason != "" {
			return output, fmt.Errorf("%w: %s", err, reason)
		}
		if exitCode(err) != plan.ExitAgain {
			return output, err
		}
		if reason = gist(err); time.Since(reported) > reportInterval {
			a.say("  waiting: %s", reason)
			reported = time.Now()
		}
		time.Sleep(retryInterval)
	}
}

// finish forgets the machines that have left, and runs the doctor. Its warnings are no failure: one machine always has some.
func (a *applier) finish(ctx context.Context, done plan.Plan) error {
	if done.IsPartial {
		return errors.New("the members do not keep responding: see journalctl -u stead-control on their machines")
	}
	a.record.Machines, a.record.Members, a.record.Rebuilds = a.Machines, done.Members, false
	if err := a.recordCluster(ctx, done.Members); err != nil {
		return err
	}
	if err := a.saveRecord(); err != nil {
		return err
	}
	for begun := time.Now(); ; time.Sleep(retryInterval) {
		report, err := a.run(ctx, done.Members[0].Name, plan.Ask(done.Members, "stead", "doctor"), nil)
		switch {
		case report == "" && err != nil:
			return fmt.Errorf("cannot run the doctor: %w", err)
		case exitCode(err) <= 1:
			_, err = fmt.Fprintf(a.Stdout, "\n%s", report)
			return err
		case time.Since(begun) > doctorPatience:
			fmt.Fprintf(a.Stdout, "\n%s", report)
			return errors.New("all steps are done, but the doctor finds a failure")
		}
	}
}

// recordCluster remembers the cluster's id, unless a restore is yet to change it.
func (a *applier) recordCluster(ctx context.Context, members []spec.Machine) error {
	if a.record.Cluster = ""; a.input.Rebuilds {
		return nil
	}
	var cluster api.Cluster
	output, err := a.run(ctx, members[0].Name, plan.Ask(members, "retry", "stead", "cluster", "show", "--output=json"), nil)
	err = cmp.Or(err, json.Unmarshal([]byte(output), &cluster))
	a.record.Cluster = cluster.Cluster
	return err
}

func (a *applier) say(format string, args ...any) { fmt.Fprintf(a.Stderr, format+"\n", args...) }
