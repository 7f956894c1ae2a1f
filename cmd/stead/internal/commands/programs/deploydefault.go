package programs

import (
	"io"

	"github.com/spf13/cobra"
)

// imageProgram is the program that the image of stead dev or stead setup becomes. Its name does not depend on the image, so the keys
// follow when that changes.
const imageProgram = "app"

// DeployAsDefault runs stead deploy for imageProgram, and gives that to new keys. It reads no variables as flags. relativeTo is
// the directory of an image with a relative path, or "" for the current one.
func DeployAsDefault(parent *cobra.Command, relativeTo string, args []string) error {
	f := &deployFlags{relativeTo: relativeTo, isForNewKeys: true}
	command := &cobra.Command{Use: "stead", SilenceUsage: true, SilenceErrors: true}
	command.AddCommand(newDeployCommand(f))
	command.SetArgs(append([]string{"deploy", imageProgram}, args...))
	command.SetIn(parent.InOrStdin())
	command.SetOut(io.Discard)
	command.SetErr(parent.ErrOrStderr())
	return command.ExecuteContext(parent.Context())
}
