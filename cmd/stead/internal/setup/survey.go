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

// surveyor gathers the input of plans from the directory, the machines and the cluster.
type surveyor struct {
	dir     *Directory
	options *Options
	fleet   *fleet
	input   plan.Input
}

func newSurveyor(dir *Directory, options *Options) *surveyor {
	return &surveyor{dir: dir, options: options, fleet: &fleet{options: options, sessions: map[string]*session{}}}
}

func (s *surveyor) all() []spec.Machine { return slices.Concat(s.dir.Machines, s.input.Leaving) }

// survey learns all that a plan follows from, except what the cluster says. The machines know more than the directory: which others
// have left the file, what was applied last, and the secrets that a clone lacks.
func (s *surveyor) survey(ctx context.Context) (err error) {
	s.input = plan.Input{
		Layout: &plan.Layout{Spec: s.dir.Spec}, Renews: s.options.RenewCertificates, Recovers: s.options.Recover,
		Person: s.options.Person, Now: time.Now(), Modified: s.dir.modified, Facts: map[string]*plan.Facts{}, Packages: map[string]plan.Package{},
		DrainTimeout: s.options.DrainTimeout,
	}
	if err := s.connectAll(ctx); err != nil {
		return err
	}
	if err := s.borrow(ctx); err != nil {
		return err
	}
	if s.input.Layout, err = s.dir.layout(); err != nil {
		return err
	}
	for _, m := range s.dir.Machines {
		if err := s.input.CheckOwner(m, s.input.Facts[m.Name]); err != nil {
			return fmt.Errorf("cannot use %s: %w", m.SSH, err)
		}
	}
	s.adoptRecord()
	r := s.dir.record
	s.input.WasFounded, s.input.ClusterID, s.input.Rebuilds = r.Founded, r.Cluster, s.options.NewCluster || r.Rebuilds
	s.input.Leaving = slices.DeleteFunc(slices.Clone(r.Machines), func(m spec.Machine) bool { return spec.Includes(s.dir.Machines, m.Name) })
	if err := s.connectLeaving(ctx); err != nil {
		return err
	}
	if err := cmp.Or(s.readArchives(), s.readPackages()); err != nil {
		return err
	}
	if err := s.describePackages(ctx); err != nil {
		return err
	}
	if err := s.input.CheckReleases(); err != nil {
		return err
	}
	if err := s.updateCA(); err != nil {
		return err
	}
	s.input.IsClone = !s.dir.hasRootKey()
	for _, l := range s.input.WithAdded() {
		warnOfVariables(s.options.Stderr, l)
	}
	return s.handOutCertificates(ctx)
}

// connectAll opens the sessions one after another, because ssh may ask questions. The order is that of the names, so that two applies
// cannot wait for each other's locks.
func (s *surveyor) connectAll(ctx context.Context) error {
	for _, m := range slices.SortedFunc(slices.Values(s.dir.Machines), func(a, b spec.Machine) int { return cmp.Compare(a.Name, b.Name) }) {
		m = s.dir.withOwnLogin(m)
		if err := s.connect(ctx, m); errors.Is(err, errUnreachable) {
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
func (s *surveyor) connectLeaving(ctx context.Context) error {
	for _, m := range s.input.Leaving {
		if slices.ContainsFunc(s.dir.Machines, func(next spec.Machine) bool { return next.Address == m.Address || next.SSH == m.SSH }) {
			continue // another machine has taken its place
		}
		m = s.dir.withOwnLogin(m)
		err := s.connect(ctx, m)
		switch {
		case err == nil:
			err = s.input.CheckOwner(m, s.input.Facts[m.Name])
		case isRefused(err):
			if err := s.confirmGone(m, err); err != nil {
				return err
			}
		case !errors.Is(err, errUnreachable):
			return fmt.Errorf("cannot use %s: %w", m.SSH, err)
		}
		if err != nil {
			s.options.say("%s is left as it is: %v", m.Name, err)
			s.fleet.drop(m.Name)
			delete(s.input.Facts, m.Name)
		}
	}
	return nil
}

// confirmGone asks about a leaving machine that refuses the login. Only the user knows whether its address has a new owner.
func (s *surveyor) confirmGone(m spec.Machine, refused error) error {
	s.options.say("cannot log in to %s at %s: %s\nif the machine is still yours, %s", m.Name, m.SSH, gist(refused), Advice(refused))
	if s.options.DryRun {
		return nil
	}
	return s.options.Confirm(fmt.Sprintf("Go on without stopping Stead on %s?", m.Name))
}

func (s *surveyor) connect(ctx context.Context, m spec.Machine) error {
	defer time.AfterFunc(noticeAfter, func() { s.options.say("waiting for %s at %s", m.Name, m.SSH) }).Stop()
	err := s.fleet.open(ctx, m) // the login must not count when clocks are compared
	if err == nil {
		s.input.Facts[m.Name], err = s.askMachine(ctx, m)
	}
	return err
}

// readArchives reads the settings and the key of each service's archive.
func (s *surveyor) readArchives() error {
	for _, l := range s.input.WithAdded() {
		if len(l.Sections[spec.Archive]) == 0 {
			continue
		}
		key, err := archive.ParseKey(l.ArchiveKey)
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", s.dir.secret(l.SecretName(archiveKeyName)), err)
		}
		l.Archive, l.ArchiveKeyIDs = s.options.ArchiveOf(l.Sections[spec.Archive]), key.IDs()
	}
	return nil
}

func (s *surveyor) askMachine(ctx context.Context, m spec.Machine) (*plan.Facts, error) {
	sent := time.Now()
	output, err := s.fleet.run(ctx, m.Name, s.input.FactsScript(m), nil)
	return plan.ParseFacts(output, sent, time.Now()), err
}

// askMachines renews the facts after a partial plan.
func (s *surveyor) askMachines(ctx context.Context) (err error) {
	for _, m := range s.all() {
		if s.fleet.sessions[m.Name] != nil && err == nil {
			s.input.Facts[m.Name], err = s.askMachine(ctx, m)
		}
	}
	return err
}

// readPackages reads one package for each architecture.
func (s *surveyor) readPackages() (err error) {
	read := map[string]plan.Package{}
	for name, facts := range s.input.Facts {
		architecture := facts.Architecture()
		if read[architecture].Content == nil {
			if read[architecture], err = s.dir.readPackage(architecture); err != nil {
				return err
			}
		}
		s.input.Packages[name] = read[architecture]
	}
	return nil
}

// makePlan asks the cluster, and makes a plan from all that is known then.
func (s *surveyor) makePlan(ctx context.Context) (_ plan.Plan, err error) {
	if s.input.Cluster, err = s.askCluster(ctx); err != nil {
		return plan.Plan{}, err
	}
	if err := s.input.CheckLevel(); err != nil {
		return plan.Plan{}, err
	}
	s.input.Applied, s.input.FormerMembers = s.dir.record.Settings, s.dir.record.Members
	return plan.Make(s.input)
}

// askCluster returns nil if no member responds.
func (s *surveyor) askCluster(ctx context.Context) (*plan.Cluster, error) {
	members := slices.DeleteFunc(s.all(), func(m spec.Machine) bool { return !s.input.Facts[m.Name].HasMember() })
	for _, m := range members {
		c, err := s.askServices(ctx, m, members)
		if exitCode(err) != 0 {
			s.options.say("%s: %s", m.Name, gist(err))
			continue
		} else if err != nil {
			return nil, fmt.Errorf("cannot ask the cluster from %s: %w", m.Name, err)
		}
		return c, nil
	}
	return nil, nil
}

// askServices has a machine ask about the first service, and about those of the file that the cluster has.
func (s *surveyor) askServices(ctx context.Context, m spec.Machine, members []spec.Machine) (*plan.Cluster, error) {
	ask := func(service string) (*plan.Cluster, error) {
		output, err := s.fleet.run(ctx, m.Name, plan.Choose(service)+plan.Ask(members, "cluster"), nil)
		c, parts := &plan.Cluster{Added: map[string]*plan.Cluster{}}, json.NewDecoder(strings.NewReader(output))
		return c, cmp.Or(err, parts.Decode(&c.Cluster), parts.Decode(&c.NodeList), parts.Decode(&c.MemberList), parts.Decode(&c.Archive))
	}
	first, err := ask("")
	for _, added := range s.dir.Added {
		if err == nil && added.Name != first.Settings.Service && slices.Contains(first.Services, added.Name) {
			first.Added[added.Name], err = ask(added.Name)
		}
	}
	return first, err
}
