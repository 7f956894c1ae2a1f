package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

const archiveDropLong = `Delete a former archive of this cluster from its bucket. stead archive status lists them.

The command refuses the current archive, one that was written to lately, and any while the current one lacks slots. It deletes only
objects with names that Stead gives. If it is interrupted, run it again. The exit code is 3 if the bucket may keep deleted objects.`

func archiveDropCommand() *cobra.Command {
	var asked api.ArchiveDrop
	var yes bool
	command := &cobra.Command{
		Use: "drop ID", Short: "Delete a former archive", Long: archiveDropLong, Args: cobra.ExactArgs(1),
		Example: "  stead archive drop 5f0c2a9e71b3d846", ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	command.Flags().BoolVar(&asked.Forget, "forget", false, "only remove it from the list: you have deleted it in another way")
	command.RunE = newOperator(command).run(func(s *clientCommand, args []string) error {
		asked.ID = args[0]
		if err := confirmDrop(s, asked, yes); err != nil {
			return err
		}
		dropped, err := s.Client.DropArchive(s.Context(), asked)
		if err != nil {
			return err
		}
		if dropped.Foreign > 0 {
			s.out.say("objects that stay, because Stead has not written them: %d", dropped.Foreign)
		}
		return printDropped(s.out, dropped, asked.Forget)
	})
	return command
}

func printDropped(out *printer, dropped api.ArchiveDropped, isForgotten bool) error {
	if isForgotten {
		out.say("Stead has neither deleted nor looked for its objects")
	}
	err := out.print(dropped, func(t *table) {
		t.add("dropped", dropped.ID, plural(dropped.Objects, "object"), formatBytes(uint64(dropped.Bytes)))
	})
	if err != nil || dropped.Remains == "" {
		return err
	}
	out.say("but %s; when you know that they are gone: stead archive drop %s --forget", escapeControls(dropped.Remains), dropped.ID)
	return resultCode(exitNotEverywhere)
}

func confirmDrop(s *clientCommand, asked api.ArchiveDrop, yes bool) error {
	status, err := s.Client.ArchiveStatus(s.Context())
	if err != nil {
		return err
	}
	i := slices.IndexFunc(status.Former, func(f api.FormerArchive) bool { return f.ID == asked.ID })
	if i < 0 {
		return nil // the control plane says why it refuses
	}
	former := status.Former[i]
	question := fmt.Sprintf("Delete %s/%s, with the history of all keys until %s?", former.URL, former.ID, formatTime(former.Ended))
	if asked.Forget {
		question = fmt.Sprintf("Forget %s/%s? Erasures then no longer say that it may have their keys.", former.URL, former.ID)
	} else if former.Inherited {
		question = "Make sure that no other cluster still uses this archive. " + question
	}
	return confirm(s.command, question, yes)
}
