package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

type setupKey struct{}

// rememberSetup says that stead setup manages a command's cluster. The directory is nil on a machine of that cluster.
func rememberSetup(command *cobra.Command, directory *setup.Directory) {
	s := &spec.Spec{}
	if directory != nil {
		s = directory.Spec
	}
	ctx := cmp.Or(command.Context(), context.Background())
	command.SetContext(context.WithValue(ctx, setupKey{}, s))
}

// setupOf returns what rememberSetup has got, or nil.
func setupOf(command *cobra.Command) *spec.Spec {
	if command == nil || command.Context() == nil {
		return nil
	}
	s, _ := command.Context().Value(setupKey{}).(*spec.Spec)
	return s
}

// adviceInSetup returns the advice for a message. Servers name their flags, which a user of stead setup changes in stead.toml.
func adviceInSetup(command *cobra.Command, message, advice string) string {
	s := setupOf(command)
	if s == nil {
		return advice
	}
	servers := map[string]*pflag.FlagSet{
		spec.Control: controlSection().Flags,
		spec.Node:    sidecarSection().Flags,
		spec.Proxy:   proxySection().Flags,
	}
	if command.CommandPath() == "stead setup apply" {
		servers[spec.Image] = imageSection().Flags
	}
	return s.Advise(message, advice, servers, command.Flags())
}
