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

// ErrRoot is wrapped by the error of a sidecar that cannot run its programs as another user than root.
var ErrRoot = program.ErrRoot

// Means are the parts of an isolation.
type Means struct{ Sandbox, OwnNetwork, Confine bool }

// The whole isolations each keep a program from the files and the TCP ports of others. Only the first is a default: the second shares
// UDP with the machine, and the third also lets a program change the modes and times of others' files.
var (
	OwnNetwork    = Means{Sandbox: true, OwnNetwork: true}
	SharedNetwork = Means{Sandbox: true, Confine: true}
	OnlyConfined  = Means{Confine: true}
)

func (m Means) with(other Means) Means {
	return Means{m.Sandbox || other.Sandbox, m.OwnNetwork || other.OwnNetwork, m.Confine || other.Confine}
}

// Overlaps reports whether both have a part in common.
func (m Means) Overlaps(other Means) bool {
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

// With returns the Settings with further means.
func (s Settings) With(m Means) Settings {
	m = m.with(s.Means())
	s.Sandbox, s.OwnNetwork, s.Confine = m.Sandbox, m.OwnNetwork, m.Confine
	return s
}

// Choice has what decides on a sidecar's isolation, besides its Settings.
type Choice struct {
	Custom   node.Custom
	Declined Means // the operator has turned them off
	Command  []string
	IsRoot   bool // root has started the sidecar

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
	s.HasOtherUser = c.IsRoot && !s.NoIsolation && (s.Sandbox || s.Confine)
	return s, cmp.Or(err, s.CheckIsolation())
}

// complete returns the settings with the whole isolation that the flags or the cluster ask for.
func (c Choice) complete(s Settings) (Settings, error) {
	hasPlain, hasSandbox := slices.Contains(c.Custom.Kinds, api.KindPerKey), slices.Contains(c.Custom.Kinds, api.KindPerKeySandbox)
	if hasSandbox && !hasPlain && !c.Declined.Sandbox {
		s.Sandbox = true
	}
	if hasPlain && !hasSandbox && !s.Sandbox {
		c.Declined.Sandbox = true
	}
	keepsShared := c.Custom.SharesNetwork && !c.Declined.Confine
	switch {
	case s.OwnNetwork:
		return c.tryWith(s, OwnNetwork)
	case s.Confine:
		return c.tryWith(s, OnlyConfined)
	case s.MorePorts || c.Declined.OwnNetwork || keepsShared:
		return c.tryWith(s, SharedNetwork)
	}
	completed, err := c.tryWith(s, OwnNetwork)
	if err != nil && c.Custom.MayShareNetwork {
		if shared, err := c.tryWith(s, SharedNetwork); err == nil {
			return shared, nil
		}
	}
	return completed, err
}

// tryWith returns the settings with further means, if these work.
func (c Choice) tryWith(s Settings, whole Means) (Settings, error) {
	if whole.Overlaps(c.Declined) {
		return s, fmt.Errorf("%w: the flags or the cluster's kind rule out %s", ErrNoIsolation, c.Declined)
	}
	completed := s.With(whole)
	err := cmp.Or(completed.CheckIsolation(), c.checkSockets(completed))
	if err == nil {
		err = c.try(completed)
	}
	if err != nil {
		return s, fmt.Errorf("%w: %w", ErrNoIsolation, err)
	}
	return completed, nil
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
		Sandbox: s.Sandbox, OwnNetwork: s.OwnNetwork, Confine: s.Confine, ConfineFiles: s.ConfineFiles, HasOtherUser: s.HasOtherUser, DataDir: empty,
		Machines: func(context.Context) reach.Machines { return reach.Machines{} }, Logger: slog.New(slog.DiscardHandler),
	})
}
