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

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/cmd/stead/pki"
)

// visitor is the certificate with which scripts speak to the cluster, so that this computer needs no route to it. A machine has the
// certificate only during a session.
var visitor = pki.Request{Role: transport.RoleOperator, Name: "setup", Days: 2}

// connect opens the sessions one after another, because ssh may ask questions. The order is that of the names, so that two applies
// cannot wait for each other's locks.
func (a *applier) connect(ctx context.Context) error {
	files, err := a.issue(".", visitor)
	if err != nil {
		return err
	}
	greeting := plan.Put(append(files, plan.File{Path: "./" + pki.CAName, Content: a.input.CA})) + "chmod 600 ./*.pem\n"
	for _, m := range slices.SortedFunc(slices.Values(a.all()), func(a, b spec.Machine) int { return cmp.Compare(a.Name, b.Name) }) {
		isLeaving := !spec.Includes(a.Machines, m.Name)
		if isLeaving && slices.ContainsFunc(a.Machines, func(next spec.Machine) bool { return next.Address == m.Address || next.SSH == m.SSH }) {
			continue // another machine has taken its place
		}
		s, err := openSession(m, min(lockWaitMax, a.Timeout/2))
		if err != nil {
			return err
		}
		a.sessions[m.Name] = s
		if _, err = a.run(ctx, m.Name, "", nil); err == nil { // the login must not count when clocks are compared
			err = a.admit(ctx, m, greeting)
		}
		switch {
		case isLeaving && (errors.Is(err, errUnreachable) || errors.As(err, new(strangerError))):
			a.say("%s is left as it is: %v", m.Name, err)
			s.close()
			delete(a.sessions, m.Name)
		case errors.Is(err, errUnreachable):
			return fmt.Errorf("cannot reach %s at %s: %w\nif the machine is lost, take it out of %s", m.Name, m.SSH, err, spec.FileName)
		case err != nil:
			return fmt.Errorf("cannot use %s: %w", m.SSH, err)
		}
	}
	return nil
}

// strangerError means that a login leads to a machine of someone else.
type strangerError struct{ error }

// admit gives a machine the visitor's certificate, unless it is a stranger.
func (a *applier) admit(ctx context.Context, m spec.Machine, greeting string) error {
	facts, err := a.askMachine(ctx, m)
	if err != nil {
		return err
	}
	if err := a.input.CheckOwner(m, facts); err != nil {
		return strangerError{err}
	}
	a.input.Facts[m.Name] = facts
	_, err = a.run(ctx, m.Name, greeting, nil)
	return err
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
