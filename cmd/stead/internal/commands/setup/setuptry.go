package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/deploy"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/cmd/stead/internal/setup/trial"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	scratchAttempts = 10_000 // to find a name for a node
	scratchLogLines = 15
	scratchCleanup  = time.Minute
)

// scratchKeys tries keys on a machine, as a client would see them.
type scratchKeys struct {
	session *connection.Session
	view    *ring.View
	keys    keyclient.Client // zero with the state none, whose nodes take no requests about keys
	node    api.NodeID
	proxy   trial.Proxy
}

var (
	errNoRoute   = errors.New("no route leads a request with a new key to the service")
	errHasGroups = errors.New("every key belongs to a group, which has the state of real keys")
)

// noResponse is the error of a scratch key that was created, and has not responded.
type noResponse struct {
	error
	lines []api.KeyLogLine
}

func (e noResponse) Unwrap() error { return e.error }

func scratchCommand(name string, run func(scratchKeys) error) *cobra.Command {
	command := &cobra.Command{Use: name + " NODE PROXY_ADDRESS...", Hidden: true, Args: cobra.MinimumNArgs(2)}
	var proxy trial.Proxy
	command.Flags().BoolVar(&proxy.NeedsHeader, "proxy-protocol", false, "begin with a PROXY header")
	o := connection.AddFlags(command)
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		view, err := s.Client.Ring(s.Context())
		if err != nil {
			return err
		}
		try := func(s *connection.Session, keys keyclient.Client, args []string) error {
			proxy.Addresses, s.Record.Cause = args[1:], "try a scratch key on "+args[0]
			return run(scratchKeys{s, view, keys, api.NodeID(args[0]), proxy})
		}
		if view.Settings.State == api.StateNone {
			return try(s, keyclient.Client{}, args)
		}
		return o.AtNodes(try)(s, args)
	})
	return command
}

// tryNew shows that a new tenant works.
func (k scratchKeys) tryNew() error {
	response, err := k.try(slotclient.Request{Method: http.MethodPut, Target: nodecall.KeyPath})
	if failed, isSilent := errors.AsType[noResponse](err); isSilent {
		for _, line := range failed.lines {
			k.session.Out.Say("the program says: %s", output.EscapeControls(line.Text))
		}
	}
	switch {
	case releasecall.IsNoProgram(err):
		k.session.Out.Say("%s: no scratch key is tried, because new keys get no program yet", k.node)
		return nil
	case errors.Is(err, errNoRoute), errors.Is(err, errHasGroups):
		k.session.Out.Say("%s: no scratch key is tried, because %v", k.node, err)
		return nil
	case err == nil:
		k.session.Out.Say("%s: a scratch key on node %s responds through the proxy, with %d", k.node, response.Node, response.Status)
	}
	return err
}

// listWorking prints the value of --try-first: the programs that keys use, and that work for a scratch key now. A change cannot be
// blamed for the others, which may need a tenant's data or variables.
func (k scratchKeys) listWorking() error {
	list, err := k.session.Client.Programs(client.WithConsistency(k.session.Context(), "linearizable"))
	if err != nil {
		return err
	}
	var working []string
	for _, choice := range k.choices(list) {
		response, err := k.try(creationOf(choice, list))
		switch {
		case err == nil, releasecall.IsNoProgram(err): // a node without a command checks that no key needs one
			working = append(working, choice.String())
		case errors.Is(err, errHasGroups):
			k.session.Out.Say("%s is not tried first, because %v", choice.Describe(), err)
		case response.Problem != nil, api.CodeOf(err) == api.CodeStateUnusable:
			k.session.Out.Say("warning: %s is not tried, because it fails for a scratch key already: %v", choice.Describe(), err)
		default:
			return err
		}
	}
	_, err = fmt.Fprint(k.session.Out.Stdout(), strings.Join(working, ","))
	return err
}

// choices returns the sidecars' command, and the releases that keys run or will get.
func (k scratchKeys) choices(list api.ProgramList) []releasecall.Choice {
	choices := []releasecall.Choice{{}}
	if len(list.Programs) == 0 {
		return choices
	}
	nodes := deploy.Nodes{Client: k.keys.Nodes, Revision: list.Revision, Progress: output.NewProgressLine(io.Discard).Draw}
	census, incomplete := nodes.Census(k.session.Context())
	for _, program := range list.Programs {
		for _, release := range program.Releases {
			count := census.Counts.Of(program.Name, release.Number)
			isCurrent := release.Number == program.Last(api.Release.IsForAll).Number
			mayBeUsed := isCurrent || count.Keys+count.Due > 0 || incomplete != nil
			if release.CanRun() && mayBeUsed {
				choices = append(choices, releasecall.Choice{Program: program.Name, Release: release.Number})
			}
		}
	}
	return choices
}

// creationOf returns the request that creates a key with a program.
func creationOf(choice releasecall.Choice, list api.ProgramList) slotclient.Request {
	if len(list.Programs) == 0 { // the nodes may take no settings
		return slotclient.Request{Method: http.MethodPut, Target: nodecall.KeyPath + "?force=true"}
	}
	change := api.KeySettingsChange{Program: &choice.Program, Release: &choice.Release, Force: true}
	return slotclient.Request{Method: http.MethodPut, Target: nodecall.KeySettingsPath, Body: change}
}

// try sends a request for a new key, and deletes the key.
func (k scratchKeys) try(creation slotclient.Request) (response trial.Response, err error) {
	ctx, view := k.session.Context(), k.view
	cluster, err := k.session.Client.Cluster(ctx)
	if err != nil {
		return response, err
	}
	key, request, err := k.aim(view, cluster.Cluster)
	if err != nil {
		return response, err
	}
	hasPrograms := slices.ContainsFunc(cluster.Kinds, func(kind api.Kind) bool { return strings.HasPrefix(string(kind), "per-key") })
	if hasPrograms {
		if _, err := k.keys.Change(ctx, creation, []byte(key)); err != nil {
			return response, fmt.Errorf("cannot create the key %s: %w", key, err)
		}
	}
	if view.Settings.State == api.StateManaged {
		defer func() { err = errors.Join(err, deleteScratchKey(k.session, key, hasPrograms)) }()
	}
	response, err = k.proxy.Ask(ctx, request)
	if err == nil && response.Problem != nil && (hasPrograms || response.Status >= http.StatusInternalServerError) {
		err = fmt.Errorf("the proxy responds with %d: %w", response.Status, response.Problem)
	}
	if err != nil {
		log, _ := k.session.Client.KeyLog(ctx, []byte(key), "", scratchLogLines) // only programs have one
		return response, noResponse{err, log.Lines}
	}
	return response, nil
}

// aim returns a new key, and a request with it that the routes lead to the service.
func (k scratchKeys) aim(view *ring.View, service api.ClusterID) (key string, request trial.Request, err error) {
	if view.Settings.Groups != 0 {
		return "", request, errHasGroups
	}
	rules := []api.KeyRule{{}}
	if !view.Settings.IsStateless() && !view.Settings.HasSessions() {
		var problem *api.Problem
		if rules, problem = view.Settings.KeyRules(); problem != nil {
			return "", request, problem
		}
	}
	services, err := k.session.Client.Services(k.session.Context())
	if err != nil {
		return "", request, err
	}
	for _, rule := range rules {
		key = scratchKey(view, k.node, rule)
		if request, isPossible := trial.NewRequest(rule, key).Aim(services, service); isPossible {
			return key, request, nil
		}
	}
	return "", request, errNoRoute
}

// scratchKey returns a name that no tenant has, on a node if that serves any slot.
func scratchKey(view *ring.View, node api.NodeID, rule api.KeyRule) string {
	var key []byte
	for range scratchAttempts {
		key = releasecall.NewScratchKey()
		if rule.Source == api.KeyFromURL {
			key = append(key, '/') // the name is the host
		}
		if _, _, primary, _ := view.Locate(key); primary.ID == node {
			break
		}
	}
	return string(key)
}

// deleteScratchKey accepts that a service which runs once has stored nothing, or cannot delete keys.
func deleteScratchKey(s *connection.Session, key string, exists bool) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.Context()), scratchCleanup)
	defer cancel()
	_, err := s.Client.DeleteKey(ctx, api.KeyDelete{Key: api.EncodeKey([]byte(key))}, nil)
	if code := api.CodeOf(err); err == nil || !exists && (code == api.CodeKeyUnknown || code == api.CodeUnsupported) {
		return nil
	}
	return fmt.Errorf("cannot delete the key %s: %w", key, cmp.Or(context.Cause(ctx), err))
}
