package servers

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/nodesvc/kv"
)

// NodeCommand returns stead node.
func NodeCommand() *cobra.Command {
	var f daemon.StoreFlags
	command := &cobra.Command{
		Use:   "node",
		Short: "Run a node of the key-value service",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			node, err := f.Complete(command)
			if err != nil {
				return err
			}
			config := kv.Config{Node: node, Listen: f.Listen, Store: f.Store, Logger: node.Logger}
			return daemon.ServeNode(command, &f.NodeFlags, node, config, kv.Open)
		},
	}
	f.Add(command)
	return command
}
