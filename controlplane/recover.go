package controlplane

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/peers"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/durable"
)

// recoveredName is the file in which a recovery records what it did, in the data directory.
const recoveredName = "recovered.json"

// RecoverConfig names the member that is to continue alone.
type RecoverConfig struct {
	DataDir string
	Name    string // of the member; must match the directory
	Actor   string // the operator, for the history
	DryRun  bool   // only report what the directory holds
	Logger  *slog.Logger
}

// Recovered is what a recovery found and did.
type Recovered struct {
	Time      time.Time      `json:"time"`
	Member    api.MemberID   `json:"member"`
	Members   []api.MemberID `json:"previous_members"`
	LastIndex uint64         `json:"last_index"`
	LastTerm  uint64         `json:"last_term"`
	Cluster   api.ClusterID  `json:"cluster,omitempty"`
	From      api.Version    `json:"from"`
	To        api.Version    `json:"to"`
	Waiting   int            `json:"slots_recovering"`
}

// Recover makes one member the only member of its cluster, for when the majority is permanently lost. The member must not
// be running. Log entries that no majority had confirmed become committed, so the other members of the old cluster must
// never run again. The state of each service starts a new generation in the same step.
func Recover(config RecoverConfig) (done Recovered, err error) {
	if !peers.HasIdentity(config.DataDir) || !consensus.HasDatabase(config.DataDir) {
		return done, fmt.Errorf("cannot recover: %s is not the data directory of a member that has joined a cluster", config.DataDir)
	}
	lock, err := durable.LockDir(config.DataDir)
	if err != nil {
		return done, fmt.Errorf("cannot recover: %w", err)
	}
	defer func() { err = errors.Join(err, lock.Unlock()) }()
	identity, err := peers.ReadIdentity(config.DataDir, config.Name)
	if err != nil {
		return done, err
	}
	has, err := consensus.HasState(config.DataDir, config.Logger)
	if errors.Is(err, consensus.ErrDamaged) {
		return done, api.NewProblem(api.CodeStorageFailed, "cannot recover: %v", err).
			WithNext("recover another member, or restore a snapshot into a new cluster")
	} else if err != nil {
		return done, err
	}
	if !has {
		return done, fmt.Errorf("cannot recover: the Raft log in %s is empty", config.DataDir)
	}
	log, err := consensus.Inspect(identity.ID(), config.DataDir, config.Logger)
	if err != nil {
		return done, err
	}
	done = Recovered{Time: time.Now().UTC(), Member: identity.ID(), LastIndex: log.LastIndex, LastTerm: log.LastTerm}
	for _, server := range log.Servers {
		done.Members = append(done.Members, server.ID)
	}
	if config.DryRun {
		return done, nil
	}
	err = recoverAlone(config, identity, &done)
	return done, err
}

func recoverAlone(config RecoverConfig, identity *peers.Identity, done *Recovered) error {
	machine := &recoveryMachine{stateMachine: newMachine(func(error) {}), start: fsm.GenerationStart{
		Kind: "recover", Actor: config.Actor, Time: done.Time, Level: api.LevelOldest,
		Detail:  fmt.Sprintf("member %s continues alone from log index %d of term %d", config.Name, done.LastIndex, done.LastTerm),
		Members: []fsm.Member{{ID: identity.ID(), Name: config.Name}},
	}}
	if err := consensus.Recover(identity.ID(), config.DataDir, machine, config.Logger); err != nil {
		return errors.Join(err, machine.broken)
	}
	before, after := machine.first.State(), machine.recovered.First()
	done.Cluster, done.From, done.To = after.Cluster, before.Version(), after.Version()
	for _, service := range machine.recovered.All() {
		done.Waiting += service.Slots.Recovering()
	}
	note, err := json.MarshalIndent(done, "", "\t")
	if err != nil {
		return err
	}
	if err := durable.WriteFile(filepath.Join(config.DataDir, recoveredName), append(note, '\n')); err != nil {
		return fmt.Errorf("the member is recovered, but this could not be recorded: %w", err)
	}
	return nil
}

// recoveryMachine is a stateMachine whose snapshot is its state in a new generation.
type recoveryMachine struct {
	*stateMachine
	start     fsm.GenerationStart
	recovered *fsm.Cluster // what Snapshot returned
}

// Snapshot implements consensus.StateMachine.
func (m *recoveryMachine) Snapshot() func(io.Writer) error {
	cluster := m.cluster.Load()
	switch {
	case m.broken != nil:
		return m.stateMachine.Snapshot()
	case cluster.First().Cluster == "":
		return func(io.Writer) error { return errors.New("the log was written before the cluster was founded") }
	}
	m.recovered = cluster.WithNewGeneration(m.start)
	return m.recovered.Encode
}
