package slots

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

const slotsMoveLong = `Make a node the primary of slots. They move with their state, and requests go on.

They stay there when nodes join. They may move again if their nodes leave, with stead ring rebalance, or with the setting
balance=load. To keep a key on a node, use stead keys pin.

The command returns when the slots begin to move; stead ring history shows how far they are.`

func slotsMoveCommand(o *connection.Flags) *cobra.Command {
	var f changes.PlacingFlags
	return f.AddTo(&cobra.Command{
		Use: "move SLOT... --node ID", Short: "Make a node the primary of slots", Long: slotsMoveLong,
		Example: "  stead slots move 1234 --node n3", Args: cobra.MinimumNArgs(1), RunE: o.Run(func(s *connection.Session, args []string) error { return moveSlots(&f, s, args) }),
	}, true, false)
}

func moveSlots(f *changes.PlacingFlags, s *connection.Session, args []string) error {
	if f.Node == "" {
		return exit.Usage("--node is required")
	}
	var request api.PlanRequest
	for _, arg := range args {
		slot, err := slotArgument(arg)
		if err != nil {
			return err
		}
		request.Move = append(request.Move, api.SlotMove{Slot: slot, Node: api.NodeID(f.Node)})
	}
	return f.Apply(s, request)
}
