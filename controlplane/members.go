package controlplane

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/dns"
	"github.com/stead-io/stead/controlplane/internal/peers"
)

// memberSet lists and changes the members. It implements httpapi.Membership.
type memberSet struct {
	local      *localReplica
	proposer   *proposer
	advertised string        // the address at which others reach this member's API
	deadAfter  time.Duration // Config.MemberDeadAfter
	fail       func(error)   // stops this member
	logger     *slog.Logger
}

// Members lists the members in Raft's configuration, as this member sees them.
func (s *memberSet) Members() []api.Member {
	list := []api.Member{}
	replica := s.local.raft.Load()
	if replica == nil {
		return list
	}
	servers, err := replica.Servers()
	if err != nil {
		return list
	}
	leader, now := replica.Leader(), time.Now()
	for _, server := range servers {
		info, _ := s.local.directory.Info(server.ID)
		applied := info.Applied
		if server.ID == s.local.ID() {
			applied = s.local.State().Index
		}
		list = append(list, api.Member{
			ID: server.ID, Name: peers.NameOf(server.ID), API: info.API, Raft: info.Raft, Voter: server.Voter,
			Leader: server.ID == leader, Alive: s.local.directory.Alive(server.ID, now),
			Applied: applied, Level: info.Level,
		})
	}
	return list
}

// Transfer hands leadership to a member, given by name or id. If to is empty, Raft chooses one.
func (s *memberSet) Transfer(to string) error {
	var target api.MemberID
	voter := false
	for _, member := range s.Members() {
		if to != "" && (string(member.ID) == to || member.Name == to) {
			target, voter = member.ID, member.Voter
		}
	}
	switch {
	case to != "" && target != "" && !voter:
		return api.NewProblem(api.CodeInvalid, "member %s has no vote yet", api.Truncate(to)).InField("to")
	case to != "" && target == "":
		return api.NewProblem(api.CodeInvalid, "there is no member %q", api.Truncate(to)).InField("to")
	case target == s.local.ID():
		return nil
	}
	replica := s.local.raft.Load()
	if replica == nil {
		return noLeader()
	}
	switch err := replica.TransferLeadership(target); {
	case errors.Is(err, consensus.ErrNotLeader):
		return noLeader()
	case err != nil && !replica.AwaitSuccessor(target):
		return api.NewProblem(api.CodeConflict, "%v", err)
	}
	return nil
}

// MergePeers records what another member knows about the members, and returns what this one knows.
func (s *memberSet) MergePeers(message api.Peers, now time.Time) (api.Peers, error) {
	err := s.local.directory.Receive(message, now)
	if errors.Is(err, peers.ErrRecovered) {
		s.fail(err)
	}
	switch {
	case errors.Is(err, peers.ErrElsewhere), errors.Is(err, peers.ErrRecovered):
		return api.Peers{}, api.NewProblem(api.CodeConflict, "%v", err)
	case api.CodeOf(err) == api.CodeUnsupported:
		return api.Peers{}, err
	case errors.Is(err, peers.ErrOtherCluster):
		return api.Peers{}, api.NewProblem(api.CodeWrongCluster, "%v", err)
	}
	if err != nil {
		return api.Peers{}, api.NewProblem(api.CodeInvalid, "%v", err)
	}
	return s.local.directory.Message(), nil
}

// Nameservers lists the members that answer DNS queries, ordered by name.
func (s *memberSet) Nameservers() []dns.Nameserver {
	var servers []dns.Nameserver
	for _, member := range s.Members() {
		if info, known := s.local.directory.Info(member.ID); known && info.DNS != "" {
			servers = append(servers, dns.Nameserver{Name: info.Name, Host: info.DNS})
		}
	}
	slices.SortFunc(servers, func(a, b dns.Nameserver) int { return strings.Compare(a.Name, b.Name) })
	return servers
}
