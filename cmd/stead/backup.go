package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/backup"
	"github.com/stead-io/stead/cmd/stead/slotclient"
)

func backupCommand() *cobra.Command {
	var out string
	var parallel int
	command := &cobra.Command{
		Use:   "backup --out DIRECTORY",
		Short: "Copy the state of all slots into a directory",
		Long: `Copy the state of all slots from their nodes into a directory, while the cluster is in use. Each slot is consistent,
but not all slots are from the same time. If the command is interrupted, run it again with the same directory to
continue.

The directory has one file per slot, and manifest.json with the epoch and the last log record of each. To save the
control plane's own state, use stead snapshot.`,
		Example: "  stead backup --out /backups/monday",
		Args:    cobra.NoArgs,
	}
	o := newOperator(command)
	command.RunE = o.run(func(s *clientCommand, _ []string) error {
		if out == "" {
			return usage("--out is required")
		}
		line := newProgressLine(command.ErrOrStderr())
		config, closeResolver, err := o.backupConfig(s, parallel, line)
		if err != nil {
			return err
		}
		defer closeResolver()
		manifest, err := backup.Create(command.Context(), config, out)
		line.end()
		if errors.Is(err, backup.ErrComplete) || errors.Is(err, backup.ErrForeign) {
			return advisedError{err, "use another directory with --out"}
		}
		if err != nil {
			return resumeHint(command.Context(), err)
		}
		return s.print(manifest, func(t *table) {
			t.add("backed up", out, plural(len(manifest.Slots), "slot"), sizeOf(manifest))
		})
	})
	command.Flags().StringVar(&out, "out", "", "`directory` for the backup: a new or empty one, or that of an interrupted backup")
	addParallelFlag(command, &parallel)
	return command
}

// resumeHint adds to the error of an interrupted command how to continue.
func resumeHint(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return advisedError{err, "to continue, run the command again with the same directory"}
}

func addParallelFlag(command *cobra.Command, parallel *int) {
	command.Flags().IntVar(parallel, "parallel", backup.ParallelDefault, "number of slots that are copied at once")
}

func sizeOf(manifest backup.Manifest) string {
	bytes := int64(0)
	for _, slot := range manifest.Slots {
		bytes += slot.Bytes
	}
	return plural(int(bytes), "byte")
}

const stateWarning = `The backup of %s, cluster %s, replaces the current state of service %s, slot by slot, on all replicas.
Writes by clients during the restore may be overwritten.`

func restoreCommand() *cobra.Command {
	var over, yes bool
	var parallel int
	command := &cobra.Command{
		Use:   "restore DIRECTORY",
		Short: "Restore the state of all slots from a backup",
		Long: `Restore the state of all slots from a backup, into the same cluster or into another one with the same hash key and
number of slots: restore the control plane's snapshot there first. Slots that have any state are not replaced without
--over. If the command is interrupted, run it again with the same directory to continue.`,
		Args: cobra.ExactArgs(1),
	}
	o := newOperator(command)
	command.RunE = o.run(func(s *clientCommand, args []string) error {
		manifest, err := backup.Read(args[0])
		if err != nil {
			return err
		}
		s.say(stateWarning, formatTime(manifest.Begun), manifest.Cluster, manifest.Service)
		if err := confirm(command, "Restore it?", yes); err != nil {
			return err
		}
		line := newProgressLine(command.ErrOrStderr())
		config, closeResolver, err := o.backupConfig(s, parallel, line)
		if err != nil {
			return err
		}
		defer closeResolver()
		progress, err := backup.Restore(command.Context(), config, args[0], over)
		line.end()
		if api.CodeOf(err) == api.CodeConflict {
			return advisedError{err, "to replace the existing state, add --over"}
		}
		if err != nil {
			return resumeHint(command.Context(), err)
		}
		if progress.Before > 0 {
			s.say("%s of these were restored by an earlier, interrupted run", plural(progress.Before, "slot"))
		}
		if len(progress.Kept) > 0 {
			s.say("%s changed after that run and kept the newer state; to replace it, add --over", plural(len(progress.Kept), "slot"))
		}
		return s.print(progress, func(t *table) { t.add("restored", args[0], plural(progress.Done, "slot")) })
	})
	command.Flags().BoolVar(&over, "over", false, "replace the existing state of slots")
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	addParallelFlag(command, &parallel)
	return command
}

// backupConfig returns the configuration for copying slots, with the operator's certificate. closeResolver stops looking up
// the names of nodes.
func (o *clientFlags) backupConfig(s *clientCommand, parallel int, line *progressLine) (config backup.Config, closeResolver func(), err error) {
	if parallel < 1 {
		return backup.Config{}, nil, usage("--parallel is at least 1, not %d", parallel)
	}
	nodes, closeResolver, err := o.nodesConfig(s)
	return backup.Config{
		Cluster: nodes.Cluster, Scheme: nodes.Scheme, Actor: nodes.Actor, Node: nodes.Node,
		Parallel: parallel, Now: time.Now, Progress: s.showCopied(line),
	}, closeResolver, err
}

// nodesConfig returns the configuration for requests to nodes, with the operator's certificate. closeResolver stops looking up the
// names of nodes.
func (o *clientFlags) nodesConfig(s *clientCommand) (config slotclient.Config, closeResolver func(), err error) {
	warnings := slog.New(slog.NewTextHandler(s.command.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	loaded, err := o.tls.load(warnings)
	if err != nil {
		return slotclient.Config{}, nil, err
	}
	security, closeResolver := transport.Security{TLS: loaded}.WithResolver()
	actor := o.actor
	if actor == "" {
		actor = defaultActor()
	}
	return slotclient.Config{
		Cluster: s.Client, Scheme: security.Scheme(), Actor: actor,
		Node: func(id api.NodeID) *http.Transport {
			return security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(id)})
		},
	}, closeResolver, nil
}

// showCopied returns a function that updates the progress, or nil with -o json.
func (s *clientCommand) showCopied(line *progressLine) func(backup.Progress) {
	if s.json {
		return nil
	}
	var mu sync.Mutex
	begun, last := time.Now(), time.Time{}
	return func(p backup.Progress) {
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); now.Sub(last) >= drawInterval || p.Done == p.Total {
			last = now
			line.show(p.Done, p.Total, ", "+megabytes(p.Bytes)+remaining(now.Sub(begun), p.Done-p.Before, p.Total-p.Done))
		}
	}
}
