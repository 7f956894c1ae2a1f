package main

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

const keysPinLong = `Keep keys on a node. Without a KEY, list the pins.

The node becomes the primary of each key's slot. A slot cannot be split, so its other keys come along. A pin lasts through
joins and restarts. While the node is down or drained, another one serves the key; afterwards the key returns. A key need
not exist yet.

In mode none, the state of the slot's keys stays on the old node.

With --alone, the node serves only pinned keys: its other slots move away.

The command returns when the slots begin to move; stead ring history shows how far they are.`

func keysPinCommand(o *clientFlags) *cobra.Command {
	var f placingFlags
	command := &cobra.Command{
		Use: "pin [KEY... --node ID]", Aliases: []string{"pins"}, Short: "Keep keys on a node, or list the pins", Long: keysPinLong,
		Example: "  stead keys pin acme --node n4 --alone\n  stead keys pin acme globex initech --node n5\n  stead keys pin",
		Args:    cobra.ArbitraryArgs, RunE: o.run(func(s *clientCommand, args []string) error { return pinKeys(&f, s, args) }),
	}
	command.Flags().BoolVar(&f.isAlone, "alone", false, "the node serves only pinned keys")
	return o.listsKeys(f.addTo(command, true, true))
}

func pinKeys(f *placingFlags, s *clientCommand, args []string) error {
	if len(args) == 0 && *f == (placingFlags{isHex: f.isHex}) {
		return listPins(s)
	} else if s.out.onlyKeys {
		return usage("--output keys is for the list of pins")
	}
	if len(args) == 0 || f.node == "" {
		return usage("give a KEY and --node")
	}
	keys, err := f.keys(s, args)
	if err != nil {
		return err
	}
	var request api.PlanRequest
	for _, key := range keys {
		request.Pin = append(request.Pin, api.Pin{Key: key, Node: api.NodeID(f.node), Alone: f.isAlone})
	}
	if err := f.apply(s, request); err != nil || f.isDryRun || s.out.json {
		return err
	}
	for _, key := range keys {
		s.out.say("key %s is pinned to %s", keyArgument(key), f.node)
	}
	return nil
}

func listPins(s *clientCommand) error {
	list, err := s.Client.Pins(s.Context())
	if err != nil {
		return err
	}
	if len(list.Pins) == 0 && !s.out.json {
		s.out.say("no key is pinned")
		return nil
	}
	return s.out.print(list, func(t *table) {
		t.header = []string{"KEY", "SLOT", "NODE", "ALONE", "SERVED BY"}
		for _, pin := range list.Pins {
			t.add(t.key(pin.Key), pin.Slot, pin.Node, map[bool]string{true: "yes", false: "no"}[pin.Alone], orDash(string(pin.Primary)))
		}
	})
}
