package connection

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// List makes a command show things, and adds the flag --watch. If there are columns, it also adds --sort.
func (o *Flags) List(command *cobra.Command, columns []string, show func(*Session, []string) error) {
	var sort string
	var watch bool
	command.Flags().BoolVarP(&watch, "watch", "w", false, "update the output every 2 s until Ctrl-C")
	if len(columns) > 0 {
		command.Flags().StringVar(&sort, "sort", "", "`column` by which the table is sorted; -COLUMN: in descending order")
		cli.CompleteWords(command, "sort", strings.Fields(strings.ToLower(strings.Join(columns, " ")))...)
	}
	command.RunE = o.Run(func(s *Session, args []string) error {
		s.Out.Sort = sort
		switch {
		case sort != "" && (s.Out.JSON || s.Out.OnlyKeys):
			return exit.Usage("--sort is for tables, not for -o %s", o.Output)
		case watch:
			return s.Out.Watch(func() error {
				if err := show(s, args); !errors.As(err, new(exit.Result)) {
					return err
				}
				return nil
			})
		default:
			return show(s, args)
		}
	})
}

// ListsKeys gives a command -o keys. Its tables get their keys through Table.Key.
func (o *Flags) ListsKeys(command *cobra.Command) *cobra.Command {
	if command.Flag("hex") == nil {
		command.Flags().Bool("hex", false, "with -o keys: print the keys in hex")
	}
	if command.Annotations == nil {
		command.Annotations = make(map[string]string)
	}
	command.Annotations[output.AsKeys] = "yes"
	o.outputFlag.Usage = "table or json; for a list of keys also keys: one on each line, as --file reads them"
	return command
}
