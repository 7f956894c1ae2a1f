// Package cluster has the commands of "Manage the cluster" in stead help. stead cluster is here; nodes, ring, slots and members are in
// the packages below.
package cluster

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/commands/cluster/members"
	"github.com/stead-io/stead/cmd/stead/internal/commands/cluster/nodes"
	"github.com/stead-io/stead/cmd/stead/internal/commands/cluster/ring"
	"github.com/stead-io/stead/cmd/stead/internal/commands/cluster/slots"
)

// Commands returns the commands of the group, the most used first.
func Commands() []*cobra.Command {
	return []*cobra.Command{nodes.Command(), clusterCommand(), ring.Command(), slots.Command(), members.Command()}
}
