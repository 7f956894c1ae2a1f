// Package setup has stead setup. Package setup of cmd/stead/internal does the work.
package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/archive"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/archive/bucket"
)

const setupLong = `Set up a cluster on your machines, and change it later. The file stead.toml describes the cluster, and the directory
stead-secrets beside it has its keys. In their directory, or if STEAD_CLUSTER names it, all commands find the cluster, and
reach it by ssh unless they have a route. They also work as root on each machine.

If you can become root over ssh on a member's machine, you get an operator's certificate under your own name, and the history
records your user@host. To log in as another user than stead.toml names, set STEAD_SSH_USER. For another address or ssh key,
add a Host section to ~/.ssh/config.

A command uses the same machine as the previous command. It tries the next machine if the login fails, or if the machine
cannot reach a majority of the members. A running command, such as the console, also moves. If the new login needs a proxy
or an answer from you, the command moves only when ssh ends the old connection; start it again to move at once.

Your ssh settings take precedence. Stead adds these if you have not set them:

  ConnectTimeout        8s, or 150s with a ProxyJump or ProxyCommand, which may ask you questions
  ServerAliveInterval   40s, even if you have set 0, so a silent connection ends after two to three minutes
  ControlPath           all commands except apply share one connection, which stays open for five minutes; with a
                        ProxyJump or ProxyCommand, each terminal has its own

With a ControlPath of your own, commands open a shared connection only if you have also set ControlPersist.`

const setupApplyLong = `Make the machines equal to stead.toml, with your own ssh: install, add and remove machines, change settings, and
upgrade. The login must be root, or have sudo without a password. Secrets that this directory lacks come from the machines.

The command checks the machines, and changes nothing if one fails a check. It then shows its plan, and restarts one process at
a time. If a process fails, it gets its former settings, and the command stops. At the end, each machine requests a temporary
scratch key, and stead doctor runs. After an interruption or a failure, run the command again.

A node with --move-when-idle is drained before it restarts, for at most --drain-timeout, if another node can take its slots.
The cluster undrains it afterwards, also after a failure or an interruption, unless you have drained it yourself.

With --per-key, a changed node must pass a trial before it gets its tenants back: the command and each release in use must
respond there for a scratch key. Any status counts, unless the setting health names a path. Meanwhile other replicas serve the
tenants; without one, requests wait or fail. A program that failed even before the change is named and left out. A program
cannot reach other keys during a trial, and passes if it does not become ready after such an attempt.

Unless you give --yes, the command asks before it
  - removes a machine or replicas, or a machine on which it cannot stop Stead because the login is refused;
  - continues without a trial, because the cluster cannot serve a scratch key;
  - undoes an earlier apply: a setting, variable or package returns to a former value, or comes from an older file;
  - removes a variable that another person has set, or any variable in a colleague's clone;
  - installs a build that is not newer, by version, level or time of commit;
  - raises the cluster's level for services or routes, which ends the way back to the earlier release.

Each table [services.NAME] is a further service. The command adds it, starts its nodes or registers its static ones, and then
gives it its routes. It restarts no process of a service that has not changed. It removes no service: if a table is gone, it
changes nothing, and says what to do.

Without --new-cluster, it refuses to found a cluster if the bucket contains an archive.`

const setupFilesLong = `Write the settings and certificates of each machine to a new directory, for tools such as Ansible. It contacts no
machine. Without own-network = true, it assumes that their kernels can confine programs. The files have secrets.`

// Command returns stead setup.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use: "setup", Short: "Set up a cluster on your machines over ssh, and change it", Long: setupLong,
		RunE: func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	command.AddCommand(setupInitCommand(), setupApplyCommand(), setupFilesCommand())
	command.AddCommand(setupHelperCommands()...)
	return command
}

func setupApplyCommand() *cobra.Command {
	var options setup.Options
	var yes bool
	command := &cobra.Command{
		Use: "apply", Short: "Make the machines equal to stead.toml", Long: setupApplyLong, Args: cobra.NoArgs,
		Example: "  stead setup apply --dry-run\n  stead setup apply",
		RunE: func(command *cobra.Command, _ []string) error {
			options.Stdout, options.Stderr = command.OutOrStdout(), command.ErrOrStderr()
			options.Person, options.Confirm = connection.DefaultActor(), func(question string) error { return cli.Confirm(command, question, yes) }
			return applySetup(command, options)
		},
	}
	flags := command.Flags()
	flags.BoolVar(&options.DryRun, "dry-run", false, "check and show the plan, but change nothing")
	flags.BoolVar(&yes, "yes", false, "do not ask before machines or replicas are removed, an earlier apply is undone, or a build is installed that is not newer")
	flags.BoolVar(&options.Recover, "recover", false, "machines that the cluster needs are lost for good: continue with what the others and the archive have")
	flags.BoolVar(&options.RenewCertificates, "renew-certificates", false, "renew all certificates within the cluster now")
	flags.BoolVar(&options.NewCluster, "new-cluster", false, "all machines were lost: found an empty cluster, for stead archive rebuild or stead restore")
	flags.DurationVar(&options.Timeout, "timeout", 10*time.Minute, "how long to wait for one thing, such as slots that move; at least 1s")
	flags.DurationVar(&options.DrainTimeout, "drain-timeout", 10*time.Minute, "how long a node with --move-when-idle is drained before it restarts; the restart ends the rooms that are left")
	return command
}

func applySetup(command *cobra.Command, options setup.Options) error {
	if options.Timeout < time.Second {
		return exit.Usage("--timeout %v is shorter than 1s", options.Timeout)
	}
	if options.DrainTimeout < 0 {
		return exit.Usage("--drain-timeout %v is negative; with 0s, nodes restart without waiting for their rooms", options.DrainTimeout)
	}
	if options.Recover && options.NewCluster {
		return exit.Usage("--recover needs a machine that is left, and --new-cluster is for when none is")
	}
	directory, err := openSetup()
	if err != nil {
		return err
	}
	if err := checkCredentials(directory); err != nil {
		return err
	}
	connection.RememberSetup(command, directory)
	options.Build = thisBuild()
	options.Deploy = func(flags []string) error {
		return programs.DeployAsDefault(command, directory.Path("."), flags)
	}
	options.ArchiveOf = archiveOf
	return directory.Apply(command.Context(), options)
}

func setupFilesCommand() *cobra.Command {
	return &cobra.Command{
		Use: "files DIRECTORY", Short: "Write the files of each machine, to install them with other tools", Long: setupFilesLong,
		Example: "  stead setup files machines", Args: cobra.ExactArgs(1),
		RunE: func(command *cobra.Command, args []string) error {
			directory, err := openSetup()
			if err != nil {
				return err
			}
			if err := checkCredentials(directory); err != nil {
				command.PrintErrf("warning: nodes do not start before they have the bucket's credentials: %v\n", err)
			}
			err = directory.WriteFiles(args[0], command.OutOrStdout(), command.ErrOrStderr())
			if err == nil {
				command.PrintErrf("wrote the files of %s to %s\n", output.Plural(len(directory.Machines), "machine"), args[0])
			}
			return err
		},
	}
}

// openSetup reads and checks stead.toml.
func openSetup() (*setup.Directory, error) {
	directory, err := connection.OpenDirectory()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, exit.WithAdvice(err, fmt.Sprintf("go to the directory of %s, or make one: stead setup init", spec.FileName))
	}
	if err != nil {
		return nil, err
	}
	return directory, CheckSpec(directory.Spec)
}

// checkCredentials checks the form of the buckets' credentials, if they are on this computer.
func checkCredentials(directory *setup.Directory) error {
	for _, service := range directory.Services() {
		file := service.Sections[spec.Node].Find("archive-credentials-file")
		if !file.IsCopied || !cli.IsFile(directory.Path(file.Get())) { // the machines may have them
			continue
		}
		if err := (bucket.Options{CredentialsFile: directory.Path(file.Values[0])}).CheckCredentials(); err != nil {
			return err
		}
	}
	return nil
}

// archiveOf reads a section that CheckSpec has accepted. What it does not set is zero.
func archiveOf(section spec.Section) api.ArchiveEnable {
	var keep archive.DaysValue
	_ = keep.Set(section.Get("keep"))
	every, _ := time.ParseDuration(section.Get("every"))
	location := api.ArchiveLocation{URL: strings.TrimRight(section.Get("url"), "/"), Endpoint: section.Get("endpoint"), Region: section.Get("region")}
	return api.ArchiveEnable{ArchiveLocation: location, Keep: api.Duration(keep), Every: api.Duration(every)}
}
