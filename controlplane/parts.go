package controlplane

import (
	"log/slog"
	"time"

	"github.com/stead-io/stead/controlplane/internal/issuer"
	"github.com/stead-io/stead/controlplane/internal/peers"
	"github.com/stead-io/stead/internal/reach"
)

// shared has the parts that a member has once, and that all services use.
type shared struct {
	memberConfig Config
	memberLogger *slog.Logger
	issuerConfig issuer.Config

	members     *memberSet
	roster      *rosterHolder
	foreignCuts *foreignCuts
	addresses   *addressPromises
	snapshots   *snapshotSaver
	monitor     *reach.Monitor // of the nodes that requests about keys and jobs wait for
}

// connectParts makes the parts of the member. None of them runs yet.
func (m *Member) connectParts(hasState bool) (err error) {
	config, logger := m.config, m.logger
	own := &localRaft{
		id: m.identity.ID(), dataDir: config.DataDir, contactMax: config.electionMax(leaderContactMax), machine: newMachine(m.failToApply),
	}
	own.directory = peers.OpenDirectory(config.DataDir, m.selfInfo(hasState), own.describe)
	all := &shared{
		memberConfig: config, memberLogger: logger, issuerConfig: m.issuer, roster: newRosterHolder(), foreignCuts: &foreignCuts{},
		snapshots: newSnapshotSaver(config, own.Cluster, logger), monitor: reach.NewMonitor(func(string, error) {}),
	}
	if m.first, err = newService(all, &localReplica{localRaft: own, stateCell: own.machine.first}); err != nil {
		return err
	}
	all.members = &memberSet{
		local: m.first.local, proposer: m.first.proposer, advertised: config.advertised(m.APIAddr()), deadAfter: config.MemberDeadAfter,
		fail: m.fail, logger: logger,
	}
	all.addresses = newAddressPromises(own.id, all.members.Members, time.Now())
	m.services = &serviceSet{first: m.first, openAPI: m.openAPI, fail: m.fail}
	m.openAPI(m.first)
	m.raft = &raftRunner{
		config: config, identity: m.identity, local: m.first.local, listener: m.raftListener, fail: m.fail, failToApply: m.failToApply, logger: logger,
		leadership: &leadership{service: m.first, services: m.services},
	}
	return nil
}
