package backups

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/backup"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/lives"
)

const restoreLong = `Restore the state of all slots from a backup. The command only reads the backup. It checks all files, and has the nodes
check each state, before it changes anything. Slots that have any state are not replaced without --replace. If the command
is interrupted, run it again to continue.

If all machines are lost, start new members and empty nodes, of any names and number, and add --new-cluster. The new
cluster then gets the settings and the history of the lost one, its number of slots, and its data. Start the proxies
afterwards.

To return single keys to an earlier moment, use stead archive restore.

The cluster must run the same service, and hash keys to the same slots. If all nodes of a slot have lost their disks, replace these disks
first. The command records its progress in ~/.cache/stead; if that record is lost, you may need --replace to continue.

Names return to their owners in the backup, and keys that were created later are deleted. Keys whose erasure the cluster remembers are
restored, and erased again before the command ends. That also erases the history of a new key with the same name.

With --new-cluster, the nodes restart by themselves; a Go service without nodemain.Run ends with nodesvc.ErrRebuilt, and you must start it
again. If min-in-sync was a number, start at least as many nodes. If the service writes data when it starts, begin the restore before you
start the nodes, and add --replace. Changes of hosts during the backup may be missing. "stead help snapshot restore" lists what else returns.`

const stateWarning = `The backup of %s, cluster %s, replaces the current state of service %s, slot by slot, on all replicas.
Writes by clients during the restore may be overwritten.`

const newClusterWarning = `This cluster gets the settings, the history and the data in the backup of %s, cluster %s,
service %s. Its nodes must be empty; they start again by themselves.`

type restoreFlags struct {
	connection *connection.Flags
	options    backup.Options
	yes        bool
	parallel   int
}

// RestoreCommand returns stead restore.
func RestoreCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "restore DIRECTORY",
		Short:   "Restore the state of all slots from a backup",
		Long:    restoreLong,
		Example: "  stead restore /backups/monday --replace\n  stead restore /backups/monday --new-cluster",
		Args:    cobra.ExactArgs(1),
	}
	f := &restoreFlags{connection: connection.AddFlags(command)}
	command.RunE = f.connection.Run(func(s *connection.Session, args []string) error { return f.restore(s, args[0]) })
	flags := command.Flags()
	flags.BoolVar(&f.options.Over, "replace", false, "replace the existing state of slots")
	cli.NameSetting(flags, "replace", "over")
	flags.BoolVar(&f.options.NewCluster, "new-cluster", false, "make this cluster, whose nodes are empty, the successor of the backup's")
	flags.StringVar(&f.options.Snapshot, "snapshot", "", "`file` of stead snapshot save, for --new-cluster with a backup that has no snapshot of the control plane")
	flags.BoolVar(&f.options.IgnoreSpace, "ignore-space", false, "begin although a node seems to have no room for its share of the backup")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	addParallelFlag(command, &f.parallel)
	return command
}

func (f *restoreFlags) restore(s *connection.Session, path string) error {
	if err := f.confirm(s, path); err != nil {
		return err
	}
	line := s.Out.Progress()
	config, closeResolver, err := Config(f.connection, s, f.parallel, line)
	if err != nil {
		return err
	}
	defer closeResolver()
	if cache, err := os.UserCacheDir(); err == nil {
		config.RecordDir = filepath.Join(cache, "stead")
	}
	progress, err := backup.Restore(s.Context(), config, path, f.options)
	line.End()
	s.Record.Result = "restored " + output.Plural(progress.Done-progress.Before, "slot")
	if err != nil {
		return restoreAdvice(s, err)
	}
	if progress.Before > 0 {
		s.Out.Say("%s of these had been restored before", output.Plural(progress.Before, "slot"))
	}
	if len(progress.Kept) > 0 {
		s.Out.Say("%s changed after that run and kept the newer state; to replace it, add --replace", output.Plural(len(progress.Kept), "slot"))
	}
	waits, err := f.eraseAgain(s, path, progress.Kept)
	if err != nil {
		return fmt.Errorf("the slots are restored, but may have keys that were erased: %w", err)
	}
	if f.options.NewCluster {
		if err := describeSuccessor(s); err != nil {
			return err
		}
	}
	if err = s.Out.Print(progress, func(t *output.Table) { t.Add("restored", path, output.Plural(progress.Done, "slot")) }); err == nil && waits {
		s.Out.Say("some erasures wait for a node or for the archive: see stead keys erasures")
		return exit.Result(exit.CodeNotEverywhere)
	}
	return err
}

// describeSuccessor says what a cluster from a backup lacks.
func describeSuccessor(s *connection.Session) error {
	s.Out.Say("the cluster does not know of erasures after the backup: repeat those")
	status, err := s.Client.ArchiveStatus(s.Context())
	if err == nil && status.Settings == nil && len(status.Former) > 0 {
		s.Out.Say("the archive is off; to begin a new one that continues the last: stead archive enable %s", status.Former[len(status.Former)-1].URL)
	}
	return err
}

// confirm says what will happen, and asks.
func (f *restoreFlags) confirm(s *connection.Session, path string) error {
	if f.options.Snapshot != "" && !f.options.NewCluster {
		return exit.Usage("--snapshot is for --new-cluster")
	}
	manifest, err := backup.Read(path)
	if err != nil {
		if _, missing := os.Stat(path); errors.Is(missing, os.ErrNotExist) {
			return exit.WithAdvice(err, "name the directory of a backup; "+RestoreKeyAdvice)
		}
		return err
	}
	if err := CheckService(s, "backup", manifest.Service); err != nil {
		return err
	}
	warning, service := stateWarning, cmp.Or(s.Service, manifest.Service)
	if f.options.NewCluster && !f.options.Over {
		warning, service = newClusterWarning, manifest.Service
	}
	s.Out.Say(warning, output.Time(manifest.Begun), manifest.Cluster, service)
	if f.options.NewCluster {
		WarnOfSlotCount(s, "backup", manifest.Geometry.SlotBits)
	}
	if again, _ := f.erasedButExisting(s, path); len(again) > 0 { // slots that are lost have no keys to warn of
		s.Out.Say("warning: erased after the backup, but there again: %s, such as %s. The restore erases them once more, with their new history; "+
			"later backups then cannot bring them into this cluster. Export what you need first.", output.Plural(len(again), "key"), output.PrintableKey(again[0].Key))
	}
	if !f.options.NewCluster && lives.HasProgramPerKey(s) {
		s.Out.Say("keys that were created after the backup lose their hosts and limits; deleted keys get theirs back")
	}
	if f.options.Over || f.options.NewCluster {
		s.Out.Say(FormerOwnersWarning)
	}
	WarnOfLaterHosts(s, manifest.Begun)
	return cli.Confirm(s.Command, "Restore it?", f.yes)
}

// restoreAdvice adds to the error of a restore what to run next.
func restoreAdvice(s *connection.Session, err error) error {
	var refusal *backup.Refusal
	switch {
	case errors.As(err, &refusal):
		return exit.WithAdvice(err, AdviceOf(s, refusal))
	case api.CodeOf(err) == api.CodeConflict:
		return exit.WithAdvice(err, "to replace the existing state, add --replace")
	}
	return rerunHint(s.Context(), err)
}

// RestoreKeyAdvice is for those who look for the restore of a key in other commands.
const RestoreKeyAdvice = "to return a key to an earlier moment: stead archive restore KEY --at TIME"
