package main

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

func keysUnpinCommand(o *clientFlags) *cobra.Command {
	var f placingFlags
	return f.addTo(&cobra.Command{
		Use: "unpin KEY...", Short: "Let the slots of pinned keys move again", Example: "  stead keys unpin acme",
		Args: cobra.MinimumNArgs(1), RunE: o.run(func(s *clientCommand, args []string) error { return unpinKeys(&f, s, args) }),
	}, false, true)
}

func unpinKeys(f *placingFlags, s *clientCommand, args []string) error {
	keys, err := f.keys(s, args)
	if err != nil {
		return err
	}
	err = f.apply(s, api.PlanRequest{Unpin: keys})
	if err != nil || f.isDryRun {
		return err
	}
	for _, key := range keys {
		s.out.tell("key %s is not pinned", keyArgument(key))
	}
	return nil
}
