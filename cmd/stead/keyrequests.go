package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/slotclient"
)

// withKeys returns the function of a command that sends requests about keys to their nodes.
func (o *clientFlags) withKeys(run func(*clientCommand, keyclient.Client, []string) error) func(*cobra.Command, []string) error {
	return o.run(o.atNodes(run))
}

// atNodes is withKeys for a command that has connected to the members.
func (o *clientFlags) atNodes(run func(*clientCommand, keyclient.Client, []string) error) func(*clientCommand, []string) error {
	return func(s *clientCommand, args []string) error {
		config, closeResolver, err := o.nodesConfig(s)
		if err != nil {
			return err
		}
		defer closeResolver()
		view, err := s.Client.Ring(s.Context())
		if err != nil {
			return err
		}
		if view.Settings.State == api.StateNone {
			return errors.New("this command is for sidecars with --per-key, and the cluster has the state none")
		}
		nodes := slotclient.New(config, view)
		defer nodes.Close()
		return run(s, keyclient.Client{Nodes: nodes}, args)
	}
}

// changeKeys makes a change of each key, and prints what has become of those for which it succeeds.
func changeKeys(s *clientCommand, client keyclient.Client, request slotclient.Request, keys []string) error {
	if err := checkKeys(keys...); err != nil {
		return err
	}
	ctx, line := s.Context(), s.out.progress()
	changes, failures := []api.KeyChange{}, []error{}
	for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
		if len(keys) > 1 && !s.out.json {
			line.draw(i, len(keys), fmt.Sprintf("%d of %s", i, plural(len(keys), "key")))
		}
		if change, err := client.Change(ctx, request, []byte(keys[i])); err != nil {
			failures = append(failures, fmt.Errorf("key %q: %w", keys[i], err))
		} else {
			changes = append(changes, change)
		}
	}
	line.end()
	s.record.result = fmt.Sprintf("changed %s", plural(len(changes), "key"))
	err := s.out.print(map[string]any{"keys": changes}, func(t *table) {
		for _, change := range changes {
			t.add(change.Result, printableKey(change.Key))
		}
	})
	return errors.Join(append(failures, err, context.Cause(ctx))...)
}
