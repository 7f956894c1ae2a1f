package more

import "github.com/spf13/cobra"

// EnvironmentLong is the text of stead help environment.
const EnvironmentLong = `Each flag --foo-bar can also be set as STEAD_FOO_BAR in the environment; the flag takes precedence.
These flags have another variable, or none:

  archive history --before   STEAD_AFTER
  deploy --canary --dir --env --env-file --force --health --message --own --reset --unset --wait  none
  deploy --entrypoint --image --like-docker --port --stop-signal --user --volume --workdir  none
  dev --entrypoint --image --like-docker --port --stop-signal --user --volume --workdir  none
  dev --output               none
  export --out               none
  keys create --always-awake --env --env-file --program --release --settings  none
  keys create --bytes --concurrency --host --memory --processes --rate  none
  keys each --no-wait        STEAD_DETACH
  keys exec --interactive --live --tty  none
  keys set --always-awake --env --env-file --force --program --release --settings --unset  none
  members add --timeout      STEAD_WAIT
  members replace --timeout  STEAD_WAIT
  programs promote --canary  none
  programs prune --all       none
  programs rollback --key --release --undo --with-data  none
  proxy --keys               STEAD_KEY
  restore --replace          STEAD_OVER
  setup init --entrypoint --image --like-docker --port --stop-signal --user --volume --workdir  none
  slots check --timeout      STEAD_WAIT
  snapshot save --replace    STEAD_FORCE

Without --control, commands use the cluster of the stead.toml that STEAD_CLUSTER names, or that is in the current directory.
With STEAD_SSH_USER, they log in to its machines as that user.

Data goes to stdout, messages to stderr. The exit codes are these, unless a command's help names others:

  0   success
  1   failure
  2   wrong usage
  78  do not restart this member, node or sidecar: it was removed from the cluster, its directory is damaged beyond repair, or
      a program of --try-first has failed`

// environmentCommand returns a topic of the help. It is a command, so that the manual has a page for it.
func environmentCommand() *cobra.Command {
	return &cobra.Command{
		Use: "environment", Short: "Explain variables, output and exit codes", Long: EnvironmentLong, Args: cobra.NoArgs,
		DisableFlagsInUseLine: true,
		RunE:                  func(command *cobra.Command, _ []string) error { return command.Help() },
	}
}
