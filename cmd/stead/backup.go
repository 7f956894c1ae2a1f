package main

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/backup"
	"github.com/stead-io/stead/internal/noroute"
	"github.com/stead-io/stead/internal/slotclient"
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

The directory has one file per slot, manifest.json with the epoch and the last log record of each, and a snapshot of
the control plane. That is all that stead restore --new-cluster needs. Keep it secret: it contains the cluster's hash key.`,
		Example: "  stead backup --out /backups/monday",
		Args:    cobra.NoArgs,
	}
	o := newOperator(command)
	command.RunE = o.run(func(s *clientCommand, _ []string) error {
		if out == "" {
			return usage("--out is required")
		}
		line := newProgressLine(command.ErrOrStderr())
		config, closeResolver, err := backupConfig(o, s, parallel, line)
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
		recordBackup(s)
		return s.out.print(manifest, func(t *table) {
			t.add("backed up", out, plural(len(manifest.Slots), "slot"), sizeOf(manifest))
		})
	})
	command.Flags().StringVar(&out, "out", "", "`directory` for the backup: a new or empty one, or that of an interrupted backup")
	addParallelFlag(command, &parallel)
	return command
}

// recordBackup lets stead doctor know of a backup. Members of earlier versions or levels cannot record it.
func recordBackup(s *clientCommand) {
	ctx, cancel := context.WithTimeout(context.Background(), recordTimeout)
	defer cancel()
	err := s.Client.RecordBackup(ctx)
	if err != nil && api.CodeOf(err) != api.CodeUnsupported && !noroute.Is(err) {
		s.out.say("stead doctor will not know of this backup: %v", err)
	}
}

// resumeHint adds to the error of an interrupted command how to continue.
func resumeHint(ctx context.Context, err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		return advisedError{err, "free disk space, and run the command again with the same directory"}
	}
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

// backupConfig returns the configuration for copying slots, with the operator's certificate. closeResolver stops looking up
// the names of nodes.
func backupConfig(o *clientFlags, s *clientCommand, parallel int, line *progressLine) (config backup.Config, closeResolver func(), err error) {
	if parallel < 1 {
		return backup.Config{}, nil, usage("--parallel is at least 1, not %d", parallel)
	}
	nodes, closeResolver, err := o.nodesConfig(s)
	return backup.Config{
		Cluster: s.Client, Nodes: nodes, Say: s.out.say, Parallel: parallel, Now: time.Now, Progress: showCopied(s.out, line),
	}, closeResolver, err
}

// nodesConfig returns the configuration for requests to nodes, with the operator's certificate. closeResolver stops looking up the
// names of nodes. The first request that changes something puts the command into the history.
func (o *clientFlags) nodesConfig(s *clientCommand) (config slotclient.Config, closeResolver func(), err error) {
	security, err := o.security(warningsOf(s.command))
	if err != nil {
		return slotclient.Config{}, nil, err
	}
	security, closeResolver = security.WithResolver()
	return slotclient.Config{
		Cluster: s.Client, Scheme: security.Scheme(), Actor: o.actorName(), BeforeWrite: s.record.begin, Monitor: o.silent.monitor,
		Node: func(id api.NodeID) *http.Transport {
			return security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(id)})
		},
	}, closeResolver, nil
}

// showCopied returns a function that updates the progress, or nil with -o json.
func showCopied(out *printer, line *progressLine) func(backup.Progress) {
	if out.json {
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
		if now := time.Now(); now.Sub(last) >= drawInterval || p.Done == p.Total {
			last = now
			line.show(p.Done, p.Total, ", "+formatBytes(uint64(p.Bytes))+remaining(now.Sub(begun), p.Done-p.Before, p.Total-p.Done))
		}
	}
}
