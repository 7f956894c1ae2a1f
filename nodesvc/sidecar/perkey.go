package sidecar

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"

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

// ErrRoot is wrapped by the error of Open if root has started the sidecar, and programs cannot run as another user.
var ErrRoot = perkey.ErrRoot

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
	settings, err := perkey.Choice{Custom: custom, Declined: declined, Command: c.Command, IsRoot: os.Geteuid() == 0}.ChooseIsolation(*c.PerKey)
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

// BestIsolation is for stead dev. If a sidecar of a new cluster would refuse to start on this machine, it returns the reason, and settings
// with the best isolation that works.
func BestIsolation(settings PerKey, declined Means, command []string) (best PerKey, lack error) {
	choice := perkey.Choice{Custom: node.Custom{Isolates: true}, Declined: declined, Command: command, IsRoot: os.Geteuid() == 0}
	try := func(s PerKey) error {
		chosen, err := choice.ChooseIsolation(s)
		if err != nil || !chosen.HasOtherUser {
			return err
		}
		if err := perkey.TryIsolation(chosen); err != nil {
			return fmt.Errorf("%w: %w", ErrNoIsolation, err)
		}
		return nil
	}
	lack = try(settings)
	if !errors.Is(lack, ErrNoIsolation) {
		return settings, nil
	}
	for _, weaker := range []Means{perkey.SharedNetwork, perkey.OnlyConfined} {
		if !weaker.Overlaps(declined) && try(settings.With(weaker)) == nil {
			return settings.With(weaker), lack
		}
	}
	return partialIsolation(settings, declined), lack
}

// partialIsolation returns settings with NoIsolation, and with as many means as work.
func partialIsolation(settings PerKey, declined Means) PerKey {
	settings.NoIsolation = true
	for _, means := range []Means{perkey.OwnNetwork, perkey.SharedNetwork, {Sandbox: true}, perkey.OnlyConfined} {
		more := settings.With(means)
		if !means.Overlaps(declined) && more.CheckIsolation() == nil && perkey.TryIsolation(more) == nil {
			return more
		}
	}
	settings.ConfineFiles = perkey.TryIsolation(PerKey{ConfineFiles: true}) == nil
	return settings
}
