package archive

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/archive"
)

func archiveKeygenCommand() *cobra.Command {
	var format string
	var isAdded bool
	command := &cobra.Command{
		Use:   "keygen FILE",
		Short: "Create the key that encrypts the archive",
		Long: `Create the key that encrypts the archive, in a new file that only you can read. Give the same file to every node
with --archive-key-file. Keep a copy outside the cluster and the bucket: without the key, the archive cannot be read.

With --add, the file gets a further key, for stead archive rotate.`,
		Example: "  stead archive keygen archive.key\n  stead archive keygen archive.key --add",
		Args:    cobra.ExactArgs(1),
		RunE: func(command *cobra.Command, args []string) error {
			path := args[0]
			switch {
			case format != output.AsTable && format != output.AsJSON:
				return exit.Usage("--output is table or json, not %q", format)
			case path == "" || path == "-":
				return exit.Usage("the key is written only to a file; name one, such as archive.key")
			}
			create, next := archive.CreateKey, "start every node with --archive-key-file "+path
			if isAdded {
				create = archive.AddKey
			}
			key, err := create(path)
			if isAdded {
				next = "give the file to every node, and then run: stead archive rotate " + key.ID()
			}
			if errors.Is(err, fs.ErrExist) {
				return fmt.Errorf("%s exists and stays as it is: an archive may need the key in it", path)
			} else if err != nil {
				return err
			}
			command.PrintErrln("keep a copy outside the cluster and the bucket: without the key, the archive cannot be read")
			if format == output.AsJSON {
				return output.WriteJSON(command.OutOrStdout(), map[string]string{"file": path, "key_id": key.ID()})
			}
			_, err = fmt.Fprintf(command.OutOrStdout(), "created key %s; %s\n", key.ID(), next)
			return err
		},
	}
	command.Flags().BoolVar(&isAdded, "add", false, "add a key to the file, which exists")
	command.Flags().StringVarP(&format, "output", "o", output.AsTable, "table or json")
	cli.CompleteWords(command, "output", output.AsTable, output.AsJSON)
	return command
}
