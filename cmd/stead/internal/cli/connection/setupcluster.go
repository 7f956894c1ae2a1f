package connection

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

type setupKey struct{}

// RememberSetup says that stead setup manages a command's cluster. The directory is nil on a machine of that cluster.
func RememberSetup(command *cobra.Command, directory *setup.Directory) {
	s := &spec.Spec{}
	if directory != nil {
		s = directory.Spec
	}
	ctx := cmp.Or(command.Context(), context.Background())
	command.SetContext(context.WithValue(ctx, setupKey{}, s))
}

// SetupOf returns what RememberSetup has got, or nil.
func SetupOf(command *cobra.Command) *spec.Spec {
	if command == nil || command.Context() == nil {
		return nil
	}
	s, _ := command.Context().Value(setupKey{}).(*spec.Spec)
	return s
}
