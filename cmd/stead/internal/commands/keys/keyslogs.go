package keys

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const keysLogsLong = `Print the last lines that the program of a key has written, in a cluster whose nodes run "stead sidecar --per-key".

The last 512 KiB outlast restarts, moves and failovers; a killed node may lose the last seconds. Lines that begin with "stead: "
tell of starts, stops, crashes and upgrades. With --since, each line has its release after its time: r0 is the sidecar's command.
Stead drops color codes, and escapes other control characters.

The log also names failed requests, with id, method, path and reason. Only the proxy's access log has requests that a suspension or a
rate limit has refused, uploads that timed out, and requests that waited in vain for a node, a start or a shell.

If a program writes more than about 32 KiB a second, the node drops the oldest lines that are not stored yet, and the log says how
many. "stead help usage-and-logs" says what a failure can lose, and what copies, restores and backups do with a log.`

// followInterval is the time between two requests of keys logs --follow.
const followInterval = 500 * time.Millisecond

func keysLogsCommand(o *connection.Flags) *cobra.Command {
	command := &cobra.Command{
		Use: "logs KEY", Short: "Print the last output of a key's program", Long: keysLogsLong,
		Example: "  stead keys logs acme --since 2h\n  stead keys logs acme --limit 20 --follow",
	}
	parse := connection.OneKeyCommand(command)
	limit := command.Flags().Int("limit", api.KeyLogLinesMax, "begin with at most this `number` of lines")
	since := cli.AddTimeFlag(command.Flags(), "since", "begin with all lines since this `time`")
	follow := command.Flags().BoolP("follow", "f", false, "print new lines until Ctrl-C")
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		key, err := parse(s, args)
		if err != nil {
			return err
		}
		if *limit < 1 || *limit > api.KeyLogLinesMax {
			return exit.Usage("--limit is from 1 to %d, not %d", api.KeyLogLinesMax, *limit)
		}
		var from time.Time
		hasSince := since.Text != "" // an empty --since counts as none
		if hasSince {
			from, err = since.Read(time.Now())
			if err != nil {
				return err
			} else if !command.Flags().Changed("limit") {
				*limit = 0
			}
		}
		ctx, rounds := s.Context(), 1
		if *follow {
			rounds = 0
		}
		var last api.KeyLog
		return output.Repeat(ctx, followInterval, rounds, func() error {
			log, err := s.Client.KeyLogSince(ctx, key, from, last.Next, *limit)
			switch {
			case err != nil && *follow && ctx.Err() != nil:
				return nil
			case err != nil:
				return err
			case len(log.Lines) == 0 && last.Next != "":
				return nil
			}
			last, *limit = log, 0
			return printKeyLog(s.Out, log, hasSince)
		})
	})
	return command
}

func printKeyLog(out *output.Printer, log api.KeyLog, withRelease bool) error {
	if out.JSON {
		return output.WriteJSON(out.Stdout(), log)
	}
	if len(log.Lines) == 0 {
		out.Say("node %s has no output of the key's program", log.Node)
	}
	if log.Dropped > 0 {
		out.Say("%s left out: the program writes too fast", output.Plural(int(log.Dropped), "line"))
	}
	for _, line := range log.Lines {
		if withRelease {
			line.Text = fmt.Sprintf("r%d %s", line.Release, line.Text)
		}
		if _, err := fmt.Fprintln(out.Stdout(), output.Time(line.Time), output.EscapeControls(line.Text)); err != nil {
			return err
		}
	}
	return nil
}
