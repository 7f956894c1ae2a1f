package programs

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/deploy"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// rollout is a running command about the releases of a program.
type rollout struct {
	session *connection.Session
	nodes   deploy.Nodes
	line    *output.ProgressLine
	name    string // of the program; empty: the command is about all

	// As they were last read.
	list    api.ProgramList
	program api.Program
	unknown *api.Problem // nil if the program exists
}

// withRollout returns the function of a command whose first argument, if any, is a program.
func withRollout(o *connection.Flags, run func(r *rollout, args []string) error) func(*cobra.Command, []string) error {
	return o.WithKeys(func(s *connection.Session, keys keyclient.Client, args []string) error {
		if s.HasIdempotencyKey || o.CheckChange != 0 {
			return exit.Usage("--idempotency-key and --check-change are for commands with one write")
		}
		r := &rollout{session: s, line: s.Out.Progress()}
		defer r.line.End()
		if r.nodes = (deploy.Nodes{Client: keys.Nodes, Progress: r.line.Draw}); len(args) > 0 {
			r.name, args = args[0], args[1:]
		}
		if err := r.read(); err != nil {
			return err
		}
		return run(r, args)
	})
}

func (r *rollout) read() (err error) {
	r.list, err = r.session.Client.Programs(client.WithConsistency(r.session.Context(), "linearizable"))
	r.program, r.unknown = r.list.Program(r.name)
	r.nodes.Revision = r.list.Revision
	return err
}

// release returns a release of the program, or with 0 the newest one.
func (r *rollout) release(number int) (api.Release, error) {
	number = cmp.Or(number, r.program.Newest)
	found := r.program.Release(number)
	if r.unknown != nil {
		return found, r.unknown
	} else if !found.CanRun() {
		return found, exit.WithAdvice(fmt.Errorf("%s has no release %d", r.name, number), "list them: stead programs")
	}
	return found, nil
}

func (r *rollout) change(do api.ReleaseAction, release api.Release) error {
	asked := api.ReleaseChange{Program: r.name, Release: release.Number, Change: release.Change, Do: do, Share: release.Share}
	_, err := r.session.Client.ChangeRelease(r.session.Context(), asked)
	return err
}

// changeProgram makes a change that concerns no particular release, and returns when the nodes obey it.
func (r *rollout) changeProgram(do api.ReleaseAction) error {
	release, err := r.release(r.program.Last(api.Release.CanRun).Number)
	if err == nil {
		err = r.change(do, release)
	}
	if err != nil {
		return err
	}
	return r.awaitNodes()
}

// apply changes a release, and prints it when the nodes obey that.
func (r *rollout) apply(do api.ReleaseAction, release api.Release) error {
	if err := r.change(do, release); err != nil {
		return err
	}
	if err := r.awaitNodes(); err != nil {
		return err
	}
	release = r.program.Release(release.Number)
	err := r.session.Out.Print(release, func(t *output.Table) {
		t.Add(fmt.Sprintf("release %d of %s: %s", release.Number, r.name, describeRelease(r.program, release)))
	})
	if release.Status == api.ReleaseStopped && do != api.ReinstateRelease {
		return exit.WithAdvice(errors.New("the rollout has stopped"), "see why: stead programs")
	}
	return err
}

// awaitNodes returns when the nodes that are up know the last change.
func (r *rollout) awaitNodes() error {
	var down []string
	view, err := r.session.Client.Ring(r.session.Context()) // a node may have joined meanwhile
	if err = cmp.Or(err, r.read()); err == nil {
		r.nodes.Client.SetView(view)
		down, err = r.nodes.Prepare(r.session.Context(), releasecall.Prepare{})
	}
	r.line.End()
	if err != nil {
		return exit.WithAdvice(fmt.Errorf("the change is made, but not all nodes have confirmed it: %w", err), "see: stead programs")
	} else if len(down) > 0 {
		r.session.Out.Say("these nodes are down, and get the change when they return: %s", strings.Join(down, ", "))
	}
	return nil
}

func describeRelease(program api.Program, r api.Release) string {
	switch {
	case r.Status == api.ReleaseWithdrawn:
		return "rolled back with data"
	case r.Status == api.ReleaseReverted:
		return "rolled back"
	case r.Number < program.Last(api.Release.IsForAll).Number:
		return "superseded"
	case r.IsForAll():
		return "current"
	case r.Status == api.ReleaseActive:
		return fmt.Sprintf("canary %d%%", r.Share)
	}
	return string(r.Status)
}

// shareValue is the flag --canary, in percent.
type shareValue int

func addCanaryFlag(flags *pflag.FlagSet, share *int) {
	*share = 100
	flags.Var((*shareValue)(share), "canary", "only this `share` of the keys gets the release, such as 5%")
}

func (s *shareValue) String() string { return fmt.Sprintf("%d%%", *s) }
func (*shareValue) Type() string     { return "share" }

func (s *shareValue) Set(text string) error {
	share, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(text, "%")))
	if *s = shareValue(share); err != nil || share < 1 || share > 100 {
		return errors.New("it is a whole number from 1% to 100%")
	}
	return nil
}
