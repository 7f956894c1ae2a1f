// Package backups has stead backup and stead restore, and the warnings of all commands that return a cluster to an earlier moment.
package backups

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/backup"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// BackupCommand returns stead backup.
func BackupCommand() *cobra.Command {
	var out string
	var parallel int
	command := &cobra.Command{
		Use:   "backup --out DIRECTORY",
		Short: "Copy the state of all slots into a directory",
		Long: `Copy the state of all slots from their nodes into a directory, while the cluster is in use. Each slot is consistent,
but not all slots are from the same time. The backup has every write that was acknowledged before the command began.
If the directory has an interrupted backup, the command begins anew, and replaces it. It refuses to replace a complete one.

The directory has one file per slot, manifest.json with the epoch and the last log record of each, and a snapshot of
the control plane. That is all that stead restore --new-cluster needs. Keep it secret: it contains the cluster's hash key.
A backup has one service: the one that --service names, or else the first.

  NNNNN.state     the state of slot NNNNN, in the service's own format
  snapshot        the service's part of the control plane's state
  manifest.json   layout (1), cluster, service, geometry, begun, finished, snapshot_sha256, and for each of the slots its epoch,
                  seq, bytes and sha256. A backup without "finished" is incomplete

With --per-key, a backup lacks the excluded files, the sidecars' own program and the template.`,
		Example: "  stead backup --out /backups/monday",
		Args:    cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	command.RunE = o.Run(func(s *connection.Session, _ []string) error {
		if out == "" {
			return exit.Usage("--out is required")
		}
		line := output.NewProgressLine(command.ErrOrStderr())
		config, closeResolver, err := Config(o, s, parallel, line)
		if err != nil {
			return err
		}
		defer closeResolver()
		manifest, err := backup.Create(command.Context(), config, out)
		line.End()
		if errors.Is(err, backup.ErrComplete) || errors.Is(err, backup.ErrForeign) {
			return exit.WithAdvice(err, "use another directory with --out")
		}
		if err != nil {
			return rerunHint(command.Context(), err)
		}
		recordBackup(s)
		return s.Out.Print(manifest, func(t *output.Table) {
			t.Add("backed up", out, output.Plural(len(manifest.Slots), "slot"), sizeOf(manifest))
		})
	})
	command.Flags().StringVar(&out, "out", "", "`directory` for the backup: a new or empty one, or that of an interrupted backup")
	addParallelFlag(command, &parallel)
	return command
}

// recordBackup lets stead doctor know of a backup.
func recordBackup(s *connection.Session) {
	ctx, cancel := context.WithTimeout(context.Background(), connection.RecordTimeout)
	defer cancel()
	err := s.Client.RecordBackup(ctx)
	if err != nil {
		s.Out.Say("stead doctor will not know of this backup: %v", err)
	}
}

// rerunHint adds to the error of an interrupted command that it can run again.
func rerunHint(ctx context.Context, err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		return exit.WithAdvice(err, "free disk space, and run the command again with the same directory")
	}
	if ctx.Err() == nil {
		return err
	}
	return exit.WithAdvice(err, "run the command again with the same directory")
}

func addParallelFlag(command *cobra.Command, parallel *int) {
	command.Flags().IntVar(parallel, "parallel", backup.ParallelDefault, "number of slots that are copied at once")
}

func sizeOf(manifest backup.Manifest) string {
	bytes := int64(0)
	for _, slot := range manifest.Slots {
		bytes += slot.Bytes
	}
	return output.Plural(int(bytes), "byte")
}

// Config returns the configuration for copying slots, with the operator's certificate. closeResolver stops looking up
// the names of nodes.
func Config(o *connection.Flags, s *connection.Session, parallel int, line *output.ProgressLine) (config backup.Config, closeResolver func(), err error) {
	if parallel < 1 {
		return backup.Config{}, nil, exit.Usage("--parallel is at least 1, not %d", parallel)
	}
	nodes, closeResolver, err := o.NodesConfig(s)
	return backup.Config{
		Cluster: s.Client, Nodes: nodes, Say: s.Out.Say, Parallel: parallel, Now: time.Now, Progress: showCopied(s.Out, line),
	}, closeResolver, err
}

// showCopied returns a function that updates the progress, or nil with -o json.
func showCopied(out *output.Printer, line *output.ProgressLine) func(backup.Progress) {
	if out.JSON {
		return nil
	}
	var mu sync.Mutex
	var begun, last time.Time
	return func(p backup.Progress) {
		mu.Lock()
		defer mu.Unlock()
		if begun.IsZero() {
			begun = time.Now() // checks and waits before the first slot say nothing about the rest
		}
		if now := time.Now(); now.Sub(last) >= output.DrawInterval || p.Done == p.Total {
			last = now
			line.Show(p.Done, p.Total, ", "+output.Bytes(uint64(p.Bytes))+output.Remaining(now.Sub(begun), p.Done-p.Before, p.Total-p.Done))
		}
	}
}
