package keys

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const keysResumeLong = `Let a key run again that is suspended or a suspect, or with --all, all of them, also those that operators have suspended. Its
alarms that are due are sent at once: if one of them has made the service fail, repair the service or delete the alarm first.
The next offence of the key is suspended for longer. The exit code is 3 if a node that is up has not confirmed the change.`

func keysResumeCommand(o *connection.Flags) *cobra.Command {
	var all, isHex bool
	var named lifeFlag
	command := &cobra.Command{
		Use: "resume {KEY | --all}", Short: "Let a suspended key run again", Long: keysResumeLong, Args: cobra.MaximumNArgs(1),
		Example: "  stead keys resume acme\n  stead keys resume --all", ValidArgsFunction: o.Complete(1, restrictedKeys),
	}
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		if all != (len(args) == 0) {
			return exit.Usage("give either a KEY or --all")
		} else if all && named.life != nil {
			return exit.Usage("--life is for one key")
		}
		resume, what := api.KeyResume{All: all, Life: named.life}, "all suspended keys and suspects"
		if !all {
			key, err := cli.ParseWholeKey(args[0], isHex)
			if err != nil {
				return err
			}
			resume.Key = api.EncodeKey(key)
			what = "key " + output.PrintableKey(resume.Key)
		}
		changed, err := s.Client.ResumeKeys(s.Context(), resume)
		if err != nil {
			return err
		}
		err = changes.Print(s, changed, changes.Outcome{
			Did: changes.ForNodes(changed, "resumed "+what, "recorded that "+what+" may run again"), Unneeded: "no key was suspended or a suspect",
		})
		if err == nil && changed.Note != "" { // it names nodes that have not confirmed it
			return exit.Result(exit.CodeNotEverywhere)
		}
		return err
	})
	command.Flags().BoolVar(&all, "all", false, "resume all suspended keys and suspects")
	command.Flags().BoolVar(&isHex, "hex", false, "the key is in hex")
	named.add(command)
	return command
}

// restrictedKeys returns the keys that can be resumed, for completion.
func restrictedKeys(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.Restrictions(ctx) // without a response there are no words
	for _, key := range list.Keys {
		if key.Key != "" {
			words = append(words, output.PrintableKey(key.Key)+"\t"+string(key.Status))
		}
	}
	return words
}
