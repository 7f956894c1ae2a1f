package servers

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/controlplane"
)

const recoverLong = `Make one member the only member of its control plane, after the majority was lost permanently. Run this on the
member's machine while the member is stopped. Then start the member with its usual flags, and add new members.

Use the member with the highest last index; --dry-run shows it. This cannot be undone:
- Log entries that a majority has not confirmed are applied. Entries that only the lost members had are lost.
- The other old members must never run again: delete their directories. One that reaches the recovered control plane
  exits, but two that only reach each other could form a second control plane.
- A new generation begins. Slots respond with 503 until their nodes have reported what they held.`

func recoverCommand() *cobra.Command {
	var (
		config        controlplane.RecoverConfig
		yes           bool
		level, format string
	)
	command := &cobra.Command{
		Use:     "recover",
		Short:   "Continue with one member after the majority was lost",
		Long:    recoverLong,
		Example: "  stead control recover --name c3 --data-dir /var/lib/stead --dry-run",
		Args:    cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) (err error) {
			if config.Name == "" || config.DataDir == "" {
				return exit.Usage("--name and --data-dir are required")
			}
			if config.Logger, err = daemon.NewLogger(command.ErrOrStderr(), level, format); err != nil {
				return err
			}
			config.Actor = connection.DefaultActor()
			if err := showMember(command, config); err != nil || config.DryRun {
				return err
			}
			return recoverMember(command, config, yes)
		},
	}
	flags := command.Flags()
	flags.StringVar(&config.Name, "name", "", "name of the member")
	flags.StringVar(&config.DataDir, "data-dir", "", "`directory` of the member")
	flags.BoolVar(&config.DryRun, "dry-run", false, "only show what the directory has")
	flags.BoolVar(&yes, "yes", false, "do not ask for confirmation")
	daemon.AddLogFlags(command, &level, &format)
	return command
}

// showMember prints the last log index and the members in the directory, so that members can be compared.
func showMember(command *cobra.Command, config controlplane.RecoverConfig) error {
	config.DryRun = true
	found, err := controlplane.Recover(config)
	if err != nil {
		return err
	}
	var members []string
	for _, id := range found.Members {
		members = append(members, string(id))
	}
	fmt.Fprintf(command.OutOrStdout(), "member %s: last index %d of term %d; members %s\n",
		found.Member, found.LastIndex, found.LastTerm, strings.Join(members, ", "))
	return nil
}

func recoverMember(command *cobra.Command, config controlplane.RecoverConfig, yes bool) error {
	_, warning, _ := strings.Cut(recoverLong, "\n\n")
	fmt.Fprintln(command.ErrOrStderr(), warning)
	if err := cli.Confirm(command, fmt.Sprintf("Continue with %s alone?", config.Name), yes); err != nil {
		return err
	}
	done, err := controlplane.Recover(config)
	if err != nil {
		return err
	}
	fmt.Fprintf(command.OutOrStdout(), "recovered cluster %s: ring %s became %s, %d slots wait for reports; recovered.json has the details\n",
		done.Cluster, done.From, done.To, done.Waiting)
	return nil
}
