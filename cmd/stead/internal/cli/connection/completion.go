package connection

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
)

// completionTimeout is the time limit for a completion that needs the control plane.
const completionTimeout = time.Second

// Complete returns a function that completes the first arguments with words of the control plane. A tab and a description may
// follow each word.
func (o *Flags) Complete(arguments int, list func(context.Context, *client.Client) []string) cobra.CompletionFunc {
	return func(command *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		const none = cobra.ShellCompDirectiveNoFileComp
		if len(args) >= arguments || cli.BindEnvironment(command.Flags(), os.Getenv) != nil {
			return nil, none
		}
		command.SetErr(io.Discard) // warnings would be in the middle of the line that is typed
		ctx, cancel := context.WithTimeout(client.WithConsistency(context.Background(), "stale"), completionTimeout)
		defer cancel()
		if o.FindCluster(command) != nil || o.reach(ctx, command, true) != nil {
			return nil, none
		}
		defer o.found.close()
		c, err := o.Connect(command, o.Control...)
		if err != nil {
			return nil, none
		}
		defer c.Close()
		return list(ctx, c), none
	}
}
