package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/cmd/stead/internal/setup/trial"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

const (
	scratchPrefix   = "stead-trial-"
	scratchAttempts = 10_000 // to find a name for a node
	scratchLogLines = 15
	scratchCleanup  = time.Minute
)

// setupTryCommand shows that tenants work on a machine, as a client would see it.
func setupTryCommand() *cobra.Command {
	command := &cobra.Command{Use: "try NODE PROXY_ADDRESS...", Hidden: true, Args: cobra.MinimumNArgs(2)}
	var proxy trial.Proxy
	command.Flags().BoolVar(&proxy.NeedsHeader, "proxy-protocol", false, "begin with a PROXY header")
	command.RunE = newOperator(command).withKeys(func(s *clientCommand, keys keyclient.Client, args []string) error {
		proxy.Addresses, s.record.cause = args[1:], "try a scratch key on "+args[0]
		return tryScratchKey(s, keys, api.NodeID(args[0]), proxy)
	})
	return command
}

func tryScratchKey(s *clientCommand, keys keyclient.Client, node api.NodeID, proxy trial.Proxy) (err error) {
	ctx, view := s.command.Context(), keys.Nodes.View()
	cluster, err := s.Cluster(ctx)
	if err != nil {
		return err
	}
	rules, problem := view.Settings.KeyRules()
	if problem != nil {
		return problem
	}
	key := scratchKey(view, node)
	hasPrograms := slices.ContainsFunc(cluster.Kinds, func(kind api.Kind) bool { return strings.HasPrefix(string(kind), "per-key") })
	if hasPrograms {
		if _, err := keys.Change(ctx, slotclient.Request{Method: http.MethodPut, Target: sidecar.KeyPath}, []byte(key)); err != nil {
			return fmt.Errorf("cannot create the key %s: %w", key, err)
		}
	}
	if view.Settings.State == api.StateManaged {
		defer func() { err = errors.Join(err, deleteScratchKey(s, key, hasPrograms)) }()
	}
	response, err := proxy.Ask(ctx, rules[0], key)
	if err == nil && response.Problem != nil && (hasPrograms || response.Status >= http.StatusInternalServerError) {
		err = fmt.Errorf("the proxy responds with %d: %w", response.Status, response.Problem)
	}
	if err != nil {
		log, _ := s.KeyLog(ctx, []byte(key), "", scratchLogLines) // only programs have one
		for _, line := range log.Lines {
			s.say("the program says: %s", escapeControls(line.Text))
		}
		return err
	}
	s.say("%s: a scratch key on node %s responds through the proxy, with %d", node, response.Node, response.Status)
	return nil
}

// scratchKey returns a name that no tenant has, on a node if that serves any slot.
func scratchKey(view *ring.View, node api.NodeID) (key string) {
	for range scratchAttempts {
		key = scratchPrefix + strings.ToLower(rand.Text()[:16])
		if _, _, primary, _ := view.Locate([]byte(key)); primary.ID == node {
			break
		}
	}
	return key
}

// deleteScratchKey accepts that a service which runs once has stored nothing, or cannot delete keys.
func deleteScratchKey(s *clientCommand, key string, exists bool) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.command.Context()), scratchCleanup)
	defer cancel()
	_, err := s.DeleteKey(ctx, api.KeyDelete{Key: api.EncodeKey([]byte(key))}, nil)
	if code := api.CodeOf(err); err == nil || !exists && (code == api.CodeKeyUnknown || code == api.CodeUnsupported) {
		return nil
	}
	return fmt.Errorf("cannot delete the key %s: %w", key, cmp.Or(context.Cause(ctx), err))
}
