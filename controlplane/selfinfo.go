package controlplane

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/stead-io/stead/api"
)

// selfInfo is what this member tells the others about itself. The part that changes while it runs comes from describe.
func (m *Member) selfInfo(hasState bool) api.PeerInfo {
	return api.PeerInfo{
		ID: m.identity.ID(), Name: m.config.Name, Boot: m.identity.Boot,
		API:      m.config.Security.Scheme() + "://" + m.config.advertised(m.APIAddr()),
		Raft:     firstNonEmpty(m.config.RaftAdvertise, m.RaftAddr()),
		DNS:      m.nameserver,
		HasState: hasState, Expect: m.config.Expect, Level: api.LevelSupported,
		Bootstrap: settingsDigest(m.config.Settings),
	}
}

// settingsDigest lets members compare the settings that they would found a cluster with.
func settingsDigest(settings api.Settings) string {
	raw, _ := json.Marshal(settings) // plain strings and numbers: cannot fail
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:8])
}

func firstNonEmpty(texts ...string) string {
	for _, text := range texts {
		if text != "" {
			return text
		}
	}
	return ""
}

// describe fills in the part of selfInfo that changes while the member runs.
func (r *localRaft) describe(self *api.PeerInfo) {
	replica := r.raft.Load()
	if replica == nil {
		return
	}
	known := r.KnowsCluster() // before State, which may change
	state, committed := r.Cluster().First(), replica.Committed()
	self.HasState, self.Applied = r.joined.Load(), state.Index
	self.Generation = state.Generation
	self.Disk = replica.Disk().Report(time.Now())
	if known {
		self.Cluster, self.Configured = state.Cluster, committed.Index // others conclude from Configured that they were removed
	}
	servers := committed.Servers
	if committed.Index == 0 {
		servers, _ = replica.Servers() // none if Raft is stopping
	}
	self.Members, self.Nonvoters, self.Awaits = nil, nil, nil
	for _, server := range servers {
		self.Members = append(self.Members, server.ID)
		if !server.Voter {
			self.Nonvoters = append(self.Nonvoters, server.ID)
		}
	}
	for _, requested := range state.RequestedMembers {
		self.Awaits = append(self.Awaits, requested.Name)
	}
}
