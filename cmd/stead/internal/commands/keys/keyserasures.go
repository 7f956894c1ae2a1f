package keys

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const keysErasuresLong = `List the erasures that nodes have yet to confirm:

  deleting  the deletion is not confirmed. If that lasts, repeat stead keys delete KEY --erase
  running   nodes that are up, or the archive, have yet to confirm it
  waiting   only nodes that are down have, or an archive that has a problem. They erase when they can

Only operators see the keys. The history has the erasures that have ended.`

var erasureColumns = []string{"ID", "KEY", "STATUS", "SINCE", "NODES"}

func keysErasuresCommand(o *connection.Flags) *cobra.Command {
	command := &cobra.Command{
		Use: "erasures", Short: "List the erasures that nodes have yet to confirm", Long: keysErasuresLong, Args: cobra.NoArgs,
		Example: "  stead keys erasures\n  stead keys erasures --watch",
	}
	o.List(o.ListsKeys(command), erasureColumns, listErasures)
	return command
}

func listErasures(s *connection.Session, _ []string) error {
	list, err := s.Client.Erasures(s.Context())
	if err == nil && len(list.Erasures) == 0 && !s.Command.Flags().Changed("consistency") {
		// An empty list reads as a confirmation, and a leader that was deposed would not know of the newest erasures.
		list, err = s.Client.Erasures(client.WithConsistency(s.Context(), "linearizable"))
	}
	if err != nil {
		return err
	}
	if len(list.Erasures) == 0 && !s.Out.JSON {
		s.Out.Say("no erasure is pending")
		return nil
	}
	return s.Out.Print(list, func(t *output.Table) {
		t.Header = erasureColumns
		for _, e := range list.Erasures {
			t.Add(fmt.Sprintf("c%d", e.ID), t.Key(e.Key), e.Status, output.Time(e.Since), describePending(e))
		}
	})
}

// describePending names the nodes that have not confirmed an erasure, and why.
func describePending(e api.Erasure) string {
	var nodes []string
	for _, node := range e.Pending {
		switch {
		case node.Down:
			nodes = append(nodes, fmt.Sprintf("%s (down)", node.Node))
		case node.Problem != "":
			nodes = append(nodes, fmt.Sprintf("%s (%q)", node.Node, node.Problem))
		default:
			nodes = append(nodes, string(node.Node))
		}
	}
	for _, node := range e.Removed {
		nodes = append(nodes, fmt.Sprintf("%s (removed)", node))
	}
	if e.ArchiveProblem != "" {
		nodes = append(nodes, fmt.Sprintf("the archive (%q)", e.ArchiveProblem))
	} else if e.AwaitsArchive {
		nodes = append(nodes, "the archive")
	}
	return strings.Join(nodes, ", ")
}
