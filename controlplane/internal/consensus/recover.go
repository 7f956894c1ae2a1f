package consensus

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/stead-io/stead/api"
)

// Log describes the Raft log in a member's directory.
type Log struct {
	LastIndex, LastTerm uint64
	SnapshotIndex       uint64
	Servers             []Server
}

// recovery is a member's directory, opened without starting Raft.
type recovery struct {
	conf      *raft.Config
	logs      *boltdb.BoltStore
	snapshots raft.SnapshotStore
	transport raft.Transport
}

func openRecovery(id api.MemberID, dataDir string, logger *slog.Logger) (*recovery, error) {
	store, err := openStore(dataDir)
	if err != nil {
		return nil, err
	}
	adapted := newRaftLogger(logger)
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dataDir, snapshotsKept, adapted)
	if err != nil {
		_ = store.Close()
		return nil, fmt.Errorf("cannot open snapshots in %s: %w", dataDir, err)
	}
	_, transport := raft.NewInmemTransport(raft.ServerAddress(id))
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = raft.ServerID(id), adapted
	return &recovery{conf, store, snapshots, transport}, nil
}

func (r *recovery) close() error { return r.logs.Close() }

// Inspect describes the log in a directory without changing it. No member may have the directory open.
func Inspect(id api.MemberID, dataDir string, logger *slog.Logger) (log Log, err error) {
	defer recoverDamage(&err)
	dir, err := openRecovery(id, dataDir, logger)
	if err != nil {
		return Log{}, err
	}
	defer func() { err = errors.Join(err, dir.close()) }()
	return dir.inspect()
}

func (r *recovery) inspect() (Log, error) {
	var found Log
	kept, err := r.snapshots.List()
	if err != nil {
		return found, fmt.Errorf("cannot list snapshots: %w", err)
	}
	var servers raft.Configuration
	if len(kept) > 0 {
		newest := kept[0]
		servers, found.SnapshotIndex = newest.Configuration, newest.Index
		found.LastIndex, found.LastTerm = newest.Index, newest.Term
	}
	last, err := r.logs.LastIndex()
	if err != nil {
		return found, fmt.Errorf("cannot read the log: %w", err)
	}
	first, err := r.logs.FirstIndex()
	if err != nil {
		return found, fmt.Errorf("cannot read the log: %w", err)
	}
	for index := max(first, found.SnapshotIndex+1); index <= last && last > 0; index++ {
		var entry raft.Log
		if err := r.logs.GetLog(index, &entry); err != nil {
			return found, fmt.Errorf("cannot read log entry %d: %w", index, err)
		}
		found.LastIndex, found.LastTerm = entry.Index, entry.Term
		if entry.Type == raft.LogConfiguration {
			servers = raft.DecodeConfiguration(entry.Data)
		}
	}
	for _, server := range servers.Servers {
		found.Servers = append(found.Servers, Server{ID: api.MemberID(server.ID), Voter: server.Suffrage == raft.Voter})
	}
	return found, nil
}

// Recover makes the member of a directory the only member of its cluster. Every entry of its log becomes committed and is
// applied to machine, whose snapshot is then the state that the member starts with. No member may have the directory open.
func Recover(id api.MemberID, dataDir string, machine StateMachine, logger *slog.Logger) (err error) {
	defer recoverDamage(&err)
	dir, err := openRecovery(id, dataDir, logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.close()) }()
	adapter := &machineAdapter{machine, newAppliedIndex(), newLastCommit(), func(uint64, raft.Configuration) {}}
	err = raft.RecoverCluster(dir.conf, adapter, dir.logs, dir.logs, dir.snapshots,
		dir.transport, initialConfiguration([]api.MemberID{id}))
	if err != nil {
		return fmt.Errorf("cannot recover: %w", err)
	}
	return nil
}
