package sidecar

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// stateDir is the subdirectory of the data directory that has the replicated state.
const stateDir = "state"

// openState opens the replicated state, and makes it the node's service. Without a data directory it is in memory.
func (s *Sidecar) openState(config *node.Config) error {
	dir := ""
	if config.DataDir != "" {
		dir = filepath.Join(config.DataDir, stateDir)
	}
	state, err := s.openStore(dir)
	if err != nil {
		return err
	}
	s.state = state
	if s.config.PerKey != nil {
		s.openWarnings(config)
		s.checker.problem = nil // the programs of keys do not count for the node's health
		if s.config.triesFirst() {
			s.checker.problem = errTrying
		}
		config.Programs, config.CreateKey, config.CheckCopy = s.programReport, s.createProgramKey, localdirs.CheckCopy
		config.AroundRestore, config.BeforeRestore = s.aroundRestore, s.beforeRestore
		config.LongPurgeDelay = longPurgeDelay(s.config.PerKey.KeepDeleted)
		if err := s.openReleases(config); err != nil {
			return errors.Join(err, s.closeState())
		}
	}
	if s.config.SQLite != "" {
		s.openWarnings(config)
		config.ServiceDir = s.config.databasesDir()
		if err := s.openDatabases(); err != nil {
			return errors.Join(err, s.closeState())
		}
	}
	config.Service, config.State = state, api.StateManaged
	config.EraseFiles, config.PurgeFiles = s.eraseFiles, s.purgeFiles
	s.changes = newKeyChanges(s)
	config.AroundKeyChange = s.changes.around
	config.Healthy = func(ctx context.Context) error { return errors.Join(s.checker.healthy(ctx), state.ProbeSparingly(ctx)) }
	return nil
}

// longPurgeDelay returns how long the purge of a file waits after the store has stopped keeping it.
func longPurgeDelay(keepDeleted time.Duration) time.Duration {
	const afterDeletion = 22 * time.Hour // of the promised day, an hour is for a late expiry, and one for the purge itself
	if keepDeleted <= perkey.KeepDeletedMin {
		return 0
	}
	return afterDeletion - keepDeleted
}

// openKeepers opens the local port and the gate. The node is open.
func (s *Sidecar) openKeepers() error {
	listener, err := net.Listen("tcp", s.config.StateListen)
	if err != nil {
		return fmt.Errorf("cannot listen for the service's requests: %w", err)
	}
	if s.config.PerKey != nil {
		if err := s.openPrograms(listener.Addr().String()); err != nil {
			return errors.Join(err, listener.Close())
		}
	}
	s.openGate()
	s.serveLocal(listener)
	return nil
}

// openGate builds the gate with a keeper for each kind of state. The node is open. Memory comes last: its number in Stead-State
// replaces that of the databases, and its state is stored only if they are replicated.
func (s *Sidecar) openGate() {
	var keepers []gate.Keeper
	if s.config.Hooks {
		keepers = append(keepers, hooksKeeper{s.node})
	}
	if s.databases != nil {
		keepers = append(keepers, s.withRestarts(databaseKeeper{s.databases, s.pattern}))
	}
	if s.files != nil {
		keepers = append(keepers, s.files)
	}
	if s.memory != nil {
		keepers = append(keepers, s.memory)
	}
	config := gate.Config{Node: s.node, Keepers: keepers, MoveGrace: s.config.MoveGrace, Stopping: s.stopping, Logger: s.logger}
	if s.programs != nil {
		config.Keepers = append(keepers, s.programs.Requests)
		config.Failed = s.programs.Requests.NoteFailure
		config.MoveGrace = 0 // it gives each program that time itself
	}
	if s.rooms != nil {
		config.Keepers = []gate.Keeper{s.rooms, hooksKeeper{s.node}}
		config.MoveGrace = 0 // the notice of a grace would close a socket that opens just then
	}
	s.gate = gate.New(config)
}

// closeGate gives the service time to save the rooms whose sockets have closed. It leaves half of the time to the rest of the stop.
func (s *Sidecar) closeGate(ctx context.Context) {
	if s.gate == nil {
		return
	}
	if deadline, bounded := ctx.Deadline(); bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	s.gate.Close(ctx)
}

func (s *Sidecar) closeState() error {
	if s.state == nil {
		return nil
	}
	if s.auditor != nil {
		s.auditor.Close()
	}
	if s.databases != nil {
		s.databases.Close()
	}
	if s.files != nil {
		s.files.Close()
	}
	if s.warnings != nil {
		s.warnings.Close()
	}
	return s.state.Close()
}
