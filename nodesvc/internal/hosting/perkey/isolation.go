package perkey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network/reach"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// ErrNoIsolation is wrapped by the error of a sidecar that must isolate its programs, and cannot.
var ErrNoIsolation = errors.New("this machine cannot isolate the programs of keys from each other")

// Means are the parts of an isolation.
type Means struct{ Sandbox, OwnNetwork, Confine bool }

// wholeIsolations each keep a program from the files and ports of others. The best is first: only with a network of its own does a
// program reach public addresses without a flag.
var wholeIsolations = []Means{{Sandbox: true, OwnNetwork: true}, {Sandbox: true, Confine: true}, {Confine: true}}

func (m Means) with(other Means) Means {
	return Means{m.Sandbox || other.Sandbox, m.OwnNetwork || other.OwnNetwork, m.Confine || other.Confine}
}

func (m Means) overlaps(other Means) bool {
	return m.Sandbox && other.Sandbox || m.OwnNetwork && other.OwnNetwork || m.Confine && other.Confine
}

// String returns the names of the flags, such as sandbox+own-network.
func (m Means) String() string {
	var names []string
	for name, isOn := range map[string]bool{"sandbox": m.Sandbox, "own-network": m.OwnNetwork, "confine": m.Confine} {
		if isOn {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	slices.Reverse(names)
	return cmp.Or(strings.Join(names, "+"), "none")
}

// Means returns those that are on.
func (s Settings) Means() Means { return Means{s.Sandbox, s.OwnNetwork, s.Confine} }

func (s Settings) withMeans(m Means) Settings {
	s.Sandbox, s.OwnNetwork, s.Confine = m.Sandbox, m.OwnNetwork, m.Confine
	return s
}

// Choice has what decides on a sidecar's isolation, besides its Settings.
type Choice struct {
	Custom   node.Custom
	Declined Means // the operator has turned them off
	Command  []string

	try func(Settings) error // nil: TryIsolation
}

// ChooseIsolation completes the operator's settings. In a cluster that isolates by default, it adds what a whole isolation lacks.
// In an earlier cluster, programs keep their kind and their network, and lose only the files of others.
func (c Choice) ChooseIsolation(s Settings) (Settings, error) {
	if c.try == nil {
		c.try = TryIsolation
	}
	s.ConfineFiles = s.ConfineFiles && s.NoIsolation && !s.Sandbox && !s.Confine
	var err error
	switch {
	case s.NoIsolation:
		s.SharesCode = c.Custom.Isolates && (s.Sandbox || s.Confine)
	case c.Custom.Isolates:
		s, err = c.complete(s)
		s.SharesCode = true
	case !s.Sandbox && !s.Confine:
		s.ConfineFiles = c.try(Settings{ConfineFiles: true}) == nil
	}
	return s, cmp.Or(err, s.CheckIsolation())
}

// complete returns the settings with the first whole isolation that fits and works.
func (c Choice) complete(s Settings) (Settings, error) {
	given, declined, kinds := s.Means(), c.Declined, c.Custom.Kinds
	if !slices.Contains(kinds, api.KindPerKey) && slices.Contains(kinds, api.KindPerKeySandbox) && !declined.Sandbox {
		given.Sandbox = true
	}
	if slices.Contains(kinds, api.KindPerKey) && !slices.Contains(kinds, api.KindPerKeySandbox) && !given.Sandbox {
		declined.Sandbox = true
	}
	candidates := wholeIsolations
	if i := slices.IndexFunc(candidates, func(whole Means) bool { return given.with(whole) == given }); i >= 0 {
		candidates = candidates[i : i+1]
	}
	var reasons []string
	for _, whole := range candidates {
		if whole.overlaps(declined) {
			continue
		}
		completed := s.withMeans(given.with(whole))
		err := cmp.Or(completed.CheckIsolation(), c.checkSockets(completed))
		if err == nil {
			err = c.try(completed)
		}
		if err == nil {
			return completed, nil
		}
		if !slices.Contains(reasons, err.Error()) {
			reasons = append(reasons, err.Error())
		}
	}
	if declined != (Means{}) {
		reasons = append(reasons, "the flags or the cluster's kind rule out "+declined.String())
	}
	return s, fmt.Errorf("%w: %s", ErrNoIsolation, strings.Join(reasons, "; "))
}

// checkSockets returns an error if programs listen on sockets to which the others could connect.
func (c Choice) checkSockets(s Settings) error {
	if !s.Sandbox && (program.Recipe{Command: c.Command, Env: s.Env}).HasSocket() && !process.ConfinesSockets() {
		return errors.New("without a sandbox, this kernel lets a program connect to the {socket} of another: use {port}")
	}
	return nil
}

// CheckIsolation returns an error if a setting needs another isolation than the Settings have.
func (s Settings) CheckIsolation() error {
	mayHaveNetworks := s.OwnNetwork || s.Sandbox && s.AllowDeploy // images have them
	switch {
	case s.OwnNetwork && !s.Sandbox:
		return errors.New("--own-network needs --sandbox")
	case !mayHaveNetworks && len(s.AllowNets) > 0:
		return errors.New("--allow-net is for images and for --own-network")
	case !s.Confine && !s.OwnNetwork && len(s.AllowPorts) > 0:
		return errors.New("--allow-port needs --confine or --own-network; without them, programs reach all ports")
	case s.MorePorts && !(s.Sandbox && s.Confine):
		return errors.New("--more-ports needs --sandbox and --confine")
	}
	return nil
}

// TryIsolation returns an error unless this machine can isolate programs as the Settings say. It starts no program of a key.
func TryIsolation(s Settings) error {
	empty, err := os.MkdirTemp("", "stead-isolation-")
	if err != nil {
		return err
	}
	defer os.Remove(empty)
	return program.Try(program.Config{
		Sandbox: s.Sandbox, OwnNetwork: s.OwnNetwork, Confine: s.Confine, ConfineFiles: s.ConfineFiles, DataDir: empty,
		Machines: func(context.Context) reach.Machines { return reach.Machines{} }, Logger: slog.New(slog.DiscardHandler),
	})
}
