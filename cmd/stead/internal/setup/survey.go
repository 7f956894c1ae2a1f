package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/archive"
)

// survey learns all that a plan follows from, except what the cluster says. The machines know more than the directory: which others
// have left the file, what was applied last, and the secrets that a clone lacks.
func (a *applier) survey(ctx context.Context) (err error) {
	a.input = plan.Input{
		Layout: &plan.Layout{Spec: a.Spec}, Archive: a.Archive, Renews: a.RenewCertificates, Recovers: a.Recover,
		Person: a.Person, Now: time.Now(), Modified: a.modified, Facts: map[string]*plan.Facts{}, Packages: map[string]plan.Package{},
	}
	if err := a.connectAll(ctx); err != nil {
		return err
	}
	if err := a.borrow(ctx); err != nil {
		return err
	}
	if a.input.Layout, err = a.layout(); err != nil {
		return err
	}
	for _, m := range a.Machines {
		if err := a.input.CheckOwner(m, a.input.Facts[m.Name]); err != nil {
			return fmt.Errorf("cannot use %s: %w", m.SSH, err)
		}
	}
	a.adoptRecord()
	a.input.WasFounded, a.input.ClusterID, a.input.Rebuilds = a.record.Founded, a.record.Cluster, a.NewCluster || a.record.Rebuilds
	a.input.Leaving = slices.DeleteFunc(slices.Clone(a.record.Machines), func(m spec.Machine) bool { return spec.Includes(a.Machines, m.Name) })
	if err := a.connectLeaving(ctx); err != nil {
		return err
	}
	if err := cmp.Or(a.readArchiveKey(), a.readPackages(), a.updateCA()); err != nil {
		return err
	}
	if err := a.describePackages(ctx); err != nil {
		return err
	}
	a.input.IsClone = !a.hasRootKey()
	warnOfVariables(a.Stderr, a.input.Layout)
	return a.handOutCertificates(ctx)
}

// connectAll opens the sessions one after another, because ssh may ask questions. The order is that of the names, so that two applies
// cannot wait for each other's locks.
func (a *applier) connectAll(ctx context.Context) error {
	for _, m := range slices.SortedFunc(slices.Values(a.Machines), func(a, b spec.Machine) int { return cmp.Compare(a.Name, b.Name) }) {
		m = a.withOwnLogin(m)
		if err := a.connect(ctx, m); errors.Is(err, errUnreachable) {
			return fmt.Errorf("cannot reach %s at %s: %w\nif the machine is lost, take it out of %s", m.Name, m.SSH, err, spec.FileName)
		} else if isRefused(err) {
			return fmt.Errorf("cannot log in to %s at %s: %w\n%s", m.Name, m.SSH, err, Advice(err))
		} else if err != nil {
			return fmt.Errorf("cannot use %s: %w", m.SSH, err)
		}
	}
	return nil
}

// connectLeaving leaves out machines that are gone, and logins that lead to a machine of someone else by now.
func (a *applier) connectLeaving(ctx context.Context) error {
	for _, m := range a.input.Leaving {
		if slices.ContainsFunc(a.Machines, func(next spec.Machine) bool { return next.Address == m.Address || next.SSH == m.SSH }) {
			continue // another machine has taken its place
		}
		m = a.withOwnLogin(m)
		err := a.connect(ctx, m)
		switch {
		case err == nil:
			err = a.input.CheckOwner(m, a.input.Facts[m.Name])
		case isRefused(err):
			if err := a.confirmGone(m, err); err != nil {
				return err
			}
		case !errors.Is(err, errUnreachable):
			return fmt.Errorf("cannot use %s: %w", m.SSH, err)
		}
		if err != nil {
			a.say("%s is left as it is: %v", m.Name, err)
			a.sessions[m.Name].close()
			delete(a.sessions, m.Name)
			delete(a.input.Facts, m.Name)
		}
	}
	return nil
}

// confirmGone asks about a leaving machine that refuses the login. Only the user knows whether its address has a new owner.
func (a *applier) confirmGone(m spec.Machine, refused error) error {
	a.say("cannot log in to %s at %s: %s\nif the machine is still yours, %s", m.Name, m.SSH, gist(refused), Advice(refused))
	if a.DryRun {
		return nil
	}
	return a.Confirm(fmt.Sprintf("Go on without stopping Stead on %s?", m.Name))
}

func (a *applier) connect(ctx context.Context, m spec.Machine) error {
	defer time.AfterFunc(noticeAfter, func() { a.say("waiting for %s at %s", m.Name, m.SSH) }).Stop()
	s, err := openSession(ctx, m, a.Person, min(lockWaitMax, a.Timeout/2))
	if err != nil {
		return err
	}
	a.sessions[m.Name] = s
	if _, err = a.run(ctx, m.Name, "", nil); err == nil { // the login must not count when clocks are compared
		a.input.Facts[m.Name], err = a.askMachine(ctx, m)
	}
	return err
}

func (a *applier) readArchiveKey() error {
	if a.Archive.URL == "" {
		return nil
	}
	key, err := archive.ParseKey(a.input.ArchiveKey)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", a.secret(archiveKeyName), err)
	}
	a.input.ArchiveKeyIDs = key.IDs()
	return nil
}

func (a *applier) askMachine(ctx context.Context, m spec.Machine) (*plan.Facts, error) {
	sent := time.Now()
	output, err := a.run(ctx, m.Name, a.input.FactsScript(), nil)
	return plan.ParseFacts(output, sent, time.Now()), err
}

// askMachines renews the facts after a partial plan.
func (a *applier) askMachines(ctx context.Context) (err error) {
	for _, m := range a.all() {
		if a.sessions[m.Name] != nil && err == nil {
			a.input.Facts[m.Name], err = a.askMachine(ctx, m)
		}
	}
	return err
}

// readPackages reads one package for each architecture.
func (a *applier) readPackages() (err error) {
	read := map[string]plan.Package{}
	for name, facts := range a.input.Facts {
		architecture := facts.Architecture()
		if read[architecture].Content == nil {
			if read[architecture], err = a.readPackage(architecture); err != nil {
				return err
			}
		}
		a.input.Packages[name] = read[architecture]
	}
	return nil
}

// askCluster returns nil if no member responds.
func (a *applier) askCluster(ctx context.Context) (*plan.Cluster, error) {
	members := slices.DeleteFunc(a.all(), func(m spec.Machine) bool { return !a.input.Facts[m.Name].HasMember() })
	for _, m := range members {
		output, err := a.run(ctx, m.Name, plan.Ask(members, "cluster"), nil)
		if exitCode(err) != 0 {
			a.say("%s: %s", m.Name, gist(err))
			continue
		}
		c, parts := &plan.Cluster{}, json.NewDecoder(strings.NewReader(output))
		if err = cmp.Or(err, parts.Decode(&c.Cluster), parts.Decode(&c.NodeList), parts.Decode(&c.MemberList), parts.Decode(&c.Archive)); err != nil {
			return nil, fmt.Errorf("cannot ask the cluster from %s: %w", m.Name, err)
		}
		return c, nil
	}
	return nil, nil
}
