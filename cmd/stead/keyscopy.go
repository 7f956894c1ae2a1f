package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

const keysCopyLong = `Copy the state of a key to another key, while both are in use. The copy has the source's state of one moment, and takes effect
as a whole or not at all. Alarms and limits are not copied, and the target keeps its own.

If the target has state, the command changes nothing and its exit code is 1, unless you give --replace. With --per-key, it
also refuses files that have the path of the source's directory, unless you give --force: the copy would write to the source.`

func keysCopyCommand(o *clientFlags) *cobra.Command {
	var replace, force, isHex bool
	command := &cobra.Command{
		Use: "copy FROM TO", Short: "Copy the state of a key to another key", Long: keysCopyLong, Args: cobra.ExactArgs(2),
		Example: "  stead keys copy template acme\n  stead keys copy acme acme-staging --replace", ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.Flags().BoolVar(&replace, "replace", false, "overwrite the target's state, if it has any")
	command.Flags().BoolVar(&force, "force", false, "copy also files that have the path of the source's directory")
	command.Flags().BoolVar(&isHex, "hex", false, "the keys are in hex")
	command.RunE = o.run(func(s *clientCommand, args []string) error {
		keys, err := encodeKeyArguments(args, isHex)
		if err != nil {
			return err
		}
		if keys[0] == keys[1] {
			return usage("a key cannot be copied to itself")
		}
		line := s.out.progress()
		copied, err := s.Client.CopyKey(s.Context(), api.KeyCopy{From: keys[0], To: keys[1], Replace: replace, Force: force}, line.showKey)
		line.end()
		if err != nil {
			return err
		}
		return s.out.print(copied, func(t *table) {
			t.add(fmt.Sprintf("copied %s to %s", printableKey(copied.From), printableKey(copied.To)), formatBytes(uint64(copied.Bytes)))
		})
	})
	return command
}

// showKey shows how far the work on a key is.
func (p *progressLine) showKey(progress api.KeyProgress) {
	if progress.Total <= 0 {
		p.draw(0, 1, progress.Step)
		return
	}
	done := min(progress.Bytes, progress.Total)
	text := fmt.Sprintf("%s, %s of %s", progress.Step, formatBytes(uint64(done)), formatBytes(uint64(progress.Total)))
	p.draw(int(100*done/progress.Total), 100, text)
}
