package sidecar

import (
	"context"
	"errors"
	"maps"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlquery"
)

// PerKey says how the program of each key runs. NewPerKey returns one with defaults.
type PerKey = perkey.Settings

// NewPerKey returns a PerKey with every default filled in.
func NewPerKey() PerKey { return perkey.NewSettings() }

// RunHelper does not return if a sidecar has started this process as its helper. A program that lets operators query databases calls it
// first in main.
func RunHelper() { sqlquery.RunHelper() }

// ErrTrial is the failure of a sidecar for which a program of PerKey.TryFirst has not started. Its node has not registered.
var ErrTrial = errors.New("cannot try a scratch key")

// Means are the parts of an isolation of programs.
type Means = perkey.Means

// ErrNoIsolation is wrapped by the error of Isolate on a machine that cannot isolate programs, in a cluster that demands it.
var ErrNoIsolation = perkey.ErrNoIsolation

// Isolate returns the Config with the isolation that its cluster has by default, except for some means. Before a node's first
// registration, it waits for the control plane. It changes nothing without PerKey.
func (c Config) Isolate(ctx context.Context, declined Means) (Config, error) {
	if c.PerKey == nil {
		return c, nil
	}
	custom, err := node.LearnCustom(ctx, c.node())
	if err != nil {
		return c, err
	}
	settings, err := perkey.Choice{Custom: custom, Declined: declined, Command: c.Command}.ChooseIsolation(*c.PerKey)
	if err != nil {
		return c, err
	}
	c.PerKey = &settings
	if custom.Isolates {
		meta := map[string]string{api.MetaIsolation: settings.Means().String()}
		maps.Copy(meta, c.Node.Meta)
		c.Node.Meta = meta
	}
	if c.Logger != nil {
		c.Logger.Info("the isolation of programs is chosen", "means", settings.Means().String(), "only_files", settings.ConfineFiles)
	}
	return c, nil
}

// BestIsolation is for a new cluster on this machine. If Isolate would fail, it returns the reason, and settings with the best partial
// isolation.
func BestIsolation(settings PerKey, declined Means, command []string) (best PerKey, lack error) {
	_, lack = perkey.Choice{Custom: node.Custom{Isolates: true}, Declined: declined, Command: command}.ChooseIsolation(settings)
	if !errors.Is(lack, ErrNoIsolation) {
		return settings, nil
	}
	works := func(s PerKey) bool { return perkey.TryIsolation(s) == nil }
	settings.NoIsolation = true
	switch {
	case settings.Sandbox || settings.Confine:
	case !declined.Sandbox && works(PerKey{Sandbox: true}):
		settings.Sandbox = true
	case !declined.Confine && works(PerKey{Confine: true}):
		settings.Confine = true
	default:
		settings.ConfineFiles = works(PerKey{ConfineFiles: true})
	}
	return settings, lack
}
