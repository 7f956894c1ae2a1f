package keys

import (
	"net/http"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/slotclient"
)

const keysSettingsLong = `Print the settings of a key as JSON, with the values of its variables and its secret. "stead keys create --settings" gives them to a
key in another cluster. A fixed release is left out, because each cluster numbers its releases itself.

To move a key with its settings:

  1. Deploy its program to the new cluster.
  2. In the old cluster, run: stead keys settings acme > acme.json
  3. In the new cluster, run: stead keys create acme --settings acme.json
  4. Import the key's directory with --replace. Without a sandbox, that directory has another path in the new cluster.
  5. Before you erase the old key, check that this command prints the same in both clusters.`

func keysSettingsCommand(o *connection.Flags) *cobra.Command {
	command := &cobra.Command{Use: "settings KEY", Short: "Print a key's program, variables and secret, to move it to another cluster", Long: keysSettingsLong, Args: cobra.ExactArgs(1)}
	command.RunE = o.WithKeys(func(s *connection.Session, keys keyclient.Client, args []string) error {
		if err := cli.CheckKeys(args[0]); err != nil {
			return err
		}
		var settings api.KeySettingsChange
		ctx, request := s.Context(), slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(nodecall.KeySettingsPath, []byte(args[0]))}
		if err := keys.Nodes.Retry(ctx, keys.Nodes.View().Slot([]byte(args[0])), func(node ring.Node) error { return keys.Call(ctx, node, request, &settings) }); err != nil {
			return err
		}
		return output.WriteJSON(s.Out.Stdout(), settings)
	})
	return command
}
