package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

const keysPinLong = `Keep keys on a node. Without a KEY, list the pins.

The node becomes the primary of each key's slot. A slot cannot be split, so its other keys come along. A pin lasts through
joins and restarts. While the node is down or drained, another one serves the key; afterwards the key returns. A key need
not exist yet.

With --alone, the node serves only pinned keys: its other slots move away.

The command returns when the slots begin to move; stead ring history shows how far they are.`

const slotsMoveLong = `Make a node the primary of slots. They move with their state, and requests go on.

They stay there when nodes join. They may move again if their nodes leave, with stead ring rebalance, or with the setting
balance=load. To keep a key on a node, use stead keys pin.

The command returns when the slots begin to move; stead ring history shows how far they are.`

// placingFlags are the flags of the commands that move or pin slots.
type placingFlags struct {
	node                     string
	isAlone, isHex, isDryRun bool
}

func (f *placingFlags) addTo(command *cobra.Command, hasNode, hasKeys bool) *cobra.Command {
	if hasNode {
		command.Flags().StringVar(&f.node, "node", "", "`id` of the node")
	}
	if hasKeys {
		command.Flags().BoolVar(&f.isHex, "hex", false, "the keys are in hex")
	}
	command.Flags().BoolVar(&f.isDryRun, "dry-run", false, "only show what it would do")
	command.ValidArgsFunction = cobra.NoFileCompletions
	return command
}

func keysPinCommand(o *clientFlags) *cobra.Command {
	var f placingFlags
	command := &cobra.Command{
		Use: "pin [KEY... --node ID]", Aliases: []string{"pins"}, Short: "Keep keys on a node, or list the pins", Long: keysPinLong,
		Example: "  stead keys pin acme --node n4 --alone\n  stead keys pin acme globex initech --node n5\n  stead keys pin",
		Args:    cobra.ArbitraryArgs, RunE: o.run(f.pin),
	}
	command.Flags().BoolVar(&f.isAlone, "alone", false, "the node serves only pinned keys")
	return o.listsKeys(f.addTo(command, true, true))
}

func keysUnpinCommand(o *clientFlags) *cobra.Command {
	var f placingFlags
	return f.addTo(&cobra.Command{
		Use: "unpin KEY...", Short: "Let the slots of pinned keys move again", Example: "  stead keys unpin acme",
		Args: cobra.MinimumNArgs(1), RunE: o.run(f.unpin),
	}, false, true)
}

func slotsMoveCommand(o *clientFlags) *cobra.Command {
	var f placingFlags
	return f.addTo(&cobra.Command{
		Use: "move SLOT... --node ID", Short: "Make a node the primary of slots", Long: slotsMoveLong,
		Example: "  stead slots move 1234 --node n3", Args: cobra.MinimumNArgs(1), RunE: o.run(f.move),
	}, true, false)
}

func (f *placingFlags) pin(s *clientCommand, args []string) error {
	if len(args) == 0 && *f == (placingFlags{isHex: f.isHex}) {
		return listPins(s)
	} else if s.onlyKeys {
		return usage("--output keys is for the list of pins")
	}
	if len(args) == 0 || f.node == "" {
		return usage("give a KEY and --node")
	}
	keys, err := f.keys(args)
	if err != nil {
		return err
	}
	var request api.PlanRequest
	for _, key := range keys {
		request.Pin = append(request.Pin, api.Pin{Key: key, Node: api.NodeID(f.node), Alone: f.isAlone})
	}
	if err := f.apply(s, request); err != nil || f.isDryRun || s.json {
		return err
	}
	for _, key := range keys {
		s.say("key %s is pinned to %s", keyArgument(key), f.node)
	}
	return nil
}

func (f *placingFlags) unpin(s *clientCommand, args []string) error {
	keys, err := f.keys(args)
	if err != nil {
		return err
	}
	return f.apply(s, api.PlanRequest{Unpin: keys})
}

func (f *placingFlags) move(s *clientCommand, args []string) error {
	if f.node == "" {
		return usage("--node is required")
	}
	var request api.PlanRequest
	for _, arg := range args {
		slot, err := slotArgument(arg)
		if err != nil {
			return err
		}
		request.Move = append(request.Move, api.SlotMove{Slot: slot, Node: api.NodeID(f.node)})
	}
	return f.apply(s, request)
}

// keys returns the arguments as encoded keys.
func (f *placingFlags) keys(args []string) (keys []string, err error) {
	for _, arg := range args {
		key, err := parseWholeKey(arg, f.isHex)
		if err != nil {
			return nil, err
		}
		keys = append(keys, api.EncodeKey(key))
	}
	return keys, nil
}

// apply does all of a request, or nothing.
func (f *placingFlags) apply(s *clientCommand, request api.PlanRequest) error {
	if problem := request.Validate(); problem != nil {
		return usageError{problem}
	}
	request.Apply = !f.isDryRun
	plan, err := s.Plan(s.command.Context(), request)
	if err != nil {
		return err
	}
	if !s.json {
		plan.Modulo = nil // hash mod N cannot place a slot, so there is nothing to compare
	}
	if err := s.printPlan(plan); err != nil || len(plan.Blocked) == 0 {
		return err
	}
	return fmt.Errorf("%s of the plan cannot be done", plural(len(plan.Blocked), "part"))
}

func listPins(s *clientCommand) error {
	list, err := s.Pins(s.command.Context())
	if err != nil {
		return err
	}
	if len(list.Pins) == 0 && !s.json {
		s.say("no key is pinned")
		return nil
	}
	return s.print(list, func(t *table) {
		t.header = []string{"KEY", "SLOT", "NODE", "ALONE", "SERVED BY"}
		for _, pin := range list.Pins {
			t.add(t.key(pin.Key), pin.Slot, pin.Node, map[bool]string{true: "yes", false: "no"}[pin.Alone], orDash(string(pin.Primary)))
		}
	})
}
