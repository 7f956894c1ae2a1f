package archive

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const archiveDropLong = `Delete a former archive of this cluster from its bucket. stead archive status lists them.

The command refuses the current archive, one that was written to lately, and any while the current one lacks slots. It deletes only
objects with names that Stead gives. If it is interrupted, run it again. The exit code is 3 if the bucket may keep deleted objects.

After exit code 3, the archive stays in the list. When you know that its objects are gone, run the command again with --forget.`

func archiveDropCommand() *cobra.Command {
	var asked api.ArchiveDrop
	var yes bool
	command := &cobra.Command{
		Use: "drop ID", Short: "Delete a former archive", Long: archiveDropLong, Args: cobra.ExactArgs(1),
		Example: "  stead archive drop 5f0c2a9e71b3d846", ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	command.Flags().BoolVar(&asked.Forget, "forget", false, "only remove it from the list: you have deleted it in another way")
	command.RunE = connection.AddFlags(command).Run(func(s *connection.Session, args []string) error {
		asked.ID = args[0]
		if err := confirmDrop(s, asked, yes); err != nil {
			return err
		}
		dropped, err := s.Client.DropArchive(s.Context(), asked)
		if err != nil {
			return err
		}
		if dropped.Foreign > 0 {
			s.Out.Say("objects that stay, because Stead has not written them: %d", dropped.Foreign)
		}
		return printDropped(s.Out, dropped, asked.Forget)
	})
	return command
}

func printDropped(out *output.Printer, dropped api.ArchiveDropped, isForgotten bool) error {
	if isForgotten {
		out.Say("Stead has neither deleted nor looked for its objects")
	}
	err := out.Print(dropped, func(t *output.Table) {
		t.Add("dropped", dropped.ID, output.Plural(dropped.Objects, "object"), output.Bytes(uint64(dropped.Bytes)))
	})
	if err != nil || dropped.Remains == "" {
		return err
	}
	out.Say("but %s; when you know that they are gone: stead archive drop %s --forget", output.EscapeControls(dropped.Remains), dropped.ID)
	return exit.Result(exit.CodeNotEverywhere)
}

func confirmDrop(s *connection.Session, asked api.ArchiveDrop, yes bool) error {
	status, err := s.Client.ArchiveStatus(s.Context())
	if err != nil {
		return err
	}
	i := slices.IndexFunc(status.Former, func(f api.FormerArchive) bool { return f.ID == asked.ID })
	if i < 0 {
		return nil // the control plane says why it refuses
	}
	former := status.Former[i]
	question := fmt.Sprintf("Delete %s/%s, with the history of all keys until %s?", former.URL, former.ID, output.Time(former.Ended))
	if asked.Forget {
		question = fmt.Sprintf("Forget %s/%s? Erasures then no longer say that it may have their keys.", former.URL, former.ID)
	} else if former.Inherited {
		question = "Make sure that no other cluster still uses this archive. " + question
	}
	return cli.Confirm(s.Command, question, yes)
}
