package setup

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/backup"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/archive"
	"github.com/stead-io/stead/cmd/stead/internal/commands/backups"
	"github.com/stead-io/stead/cmd/stead/internal/commands/snapshot"
	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/internal/build"
)

// setupHelperCommands run as root on the machines of stead setup. Later versions call them, so their arguments must stay.
func setupHelperCommands() []*cobra.Command {
	tunnel := &cobra.Command{
		Use: "tunnel CALLER", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(command *cobra.Command, args []string) error {
			return setup.ServeGateway(command.Context(), struct {
				io.ReadCloser
				io.Writer
			}{os.Stdin, os.Stdout}, args[0])
		},
	}
	snapshot := &cobra.Command{Use: "snapshot", Hidden: true, Args: cobra.NoArgs}
	snapshot.RunE = connection.AddClusterFlags(snapshot).Run(keepSnapshot)
	recovery := &cobra.Command{Use: "recover {give-up SURVIVOR... | fill}", Hidden: true, Args: cobra.MinimumNArgs(1)}
	o := connection.AddFlags(recovery)
	recovery.RunE = o.Run(func(s *connection.Session, args []string) error { return recoverNodes(o, s, args) })
	describe := &cobra.Command{
		Use: "build", Hidden: true, Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			return output.WriteJSON(command.OutOrStdout(), thisBuild())
		},
	}
	try := scratchCommand("try", scratchKeys.tryNew)
	working := scratchCommand("working", scratchKeys.listWorking)
	return []*cobra.Command{setupProbeCommand(), describe, try, working, tunnel, snapshot, recovery}
}

func thisBuild() plan.Build { return plan.Build{Info: build.This(), Level: api.LevelSupported} }

func keepSnapshot(s *connection.Session, _ []string) error {
	machine, err := setup.ThisMachine()
	if err != nil {
		return err
	}
	content, facts, err := snapshot.Fetch(s)
	if err != nil {
		return err
	}
	return machine.KeepSnapshot(content, facts)
}

func recoverNodes(o *connection.Flags, s *connection.Session, args []string) error {
	config, closeResolver, err := backups.Config(o, s, backup.ParallelDefault, output.NewProgressLine(io.Discard))
	if err != nil {
		return err
	}
	defer closeResolver()
	config.RecordDir = plan.RecoveryDir(os.Getenv("STEAD_SERVICE")) // as plan.Choose has set it
	var filled backup.Rebuilt
	switch {
	case args[0] == "give-up" && len(args) > 1:
		var survivors []api.NodeID
		for _, id := range args[1:] {
			survivors = append(survivors, api.NodeID(id))
		}
		err = backup.GiveUp(s.Context(), config, s.Client, survivors)
	case args[0] == "fill":
		filled, err = backup.Refill(s.Context(), config, backup.ArchiveOptions{Control: s.Client})
	default:
		return exit.Usage("cannot recover by %q", args)
	}
	if refusal, isRefused := errors.AsType[*backup.Refusal](err); isRefused {
		return exit.WithAdvice(err, refusal.Next)
	} else if err != nil || filled.Slots == 0 {
		return err
	}
	s.Out.Say("filled %s with %s; at worst: %s",
		output.Plural(filled.Slots, "slot"), output.Plural(int(filled.Keys), "key"), archive.DescribeWorst(filled.Until, filled.LastChange))
	for _, loss := range filled.Losses[:min(len(filled.Losses), archive.LossesShown)] {
		s.Out.Say("lacking: %s %s", loss.Key, output.EscapeControls(loss.Reason))
	}
	if len(filled.Losses) > 0 {
		return fmt.Errorf("the keys are served, but archive %s lacks %s; keep it", filled.Archive.ID, output.Plural(len(filled.Losses), "part"))
	}
	return nil
}
