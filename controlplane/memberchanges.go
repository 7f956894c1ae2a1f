package controlplane

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/membership"
	"github.com/stead-io/stead/controlplane/internal/peers"
	"github.com/stead-io/stead/internal/control/fsm"
)

// removeAttempts is how often a removal starts again because the members changed in the meantime.
const removeAttempts = 3

// removalProofTimeout is how long the remaining voters may take to store an entry before a removal. A client waits for 3 s.
const removalProofTimeout = 2 * time.Second

// MemberList lists the members, the members that an operator requested, and the processes that wait to be added.
func (s *memberSet) MemberList() api.MemberList {
	list := api.MemberList{Members: s.Members(), Leader: s.local.Leader(), Term: s.local.Term(), Applied: s.local.State().Index}
	view, _ := s.currentView()
	leaving := make(map[api.MemberID]bool)
	for _, request := range view.Requests {
		leaving[request.Replaces] = true
	}
	for i := range list.Members {
		setStage(&list.Members[i], view, leaving)
	}
	requested := make(map[string]bool)
	for _, request := range view.Requests {
		requested[request.Name] = true
		if _, listed := view.Newcomer(request); !listed {
			list.Members = append(list.Members, s.requestedMember(view, request))
		}
	}
	for _, candidate := range view.Candidates {
		if !requested[candidate.Name] {
			info, _ := s.local.directory.Info(candidate.ID)
			list.Members = append(list.Members, api.Member{
				ID: candidate.ID, Name: candidate.Name, API: info.API, Raft: info.Raft, Alive: true, Level: candidate.Level,
				Stage: api.StageUnlisted, Note: "it waits for: stead members add " + candidate.Name,
			})
		}
	}
	return list
}

// currentView returns what package membership needs to know, and the log index of the committed configuration that it
// describes. The index is 0 while no configuration is known.
func (s *memberSet) currentView() (membership.View, uint64) {
	replica := s.local.raft.Load()
	if replica == nil {
		return membership.View{}, 0
	}
	committed := replica.Committed()
	return s.membershipView(committed, time.Now()), committed.Index
}

// membershipView describes the members of a configuration, and those that are to join or leave, as this member sees them.
func (s *memberSet) membershipView(committed consensus.Configuration, now time.Time) membership.View {
	state, leader := s.local.State(), s.local.Leader()
	view := membership.View{Level: state.Level, DeadAfter: s.deadAfter}
	for _, server := range committed.Servers {
		info, _ := s.local.directory.Info(server.ID)
		view.Members = append(view.Members, membership.Member{
			ID: server.ID, Name: peers.NameOf(server.ID), Voter: server.Voter, Leader: server.ID == leader,
			Alive: s.local.directory.Alive(server.ID, now), HasState: info.HasState,
			IsStalled: s.local.directory.DiskOf(server.ID) == api.MemberDiskStalled,
		})
	}
	for _, info := range s.local.directory.Candidates(now) {
		if !committed.Lists(info.ID) {
			view.Candidates = append(view.Candidates, membership.Candidate{ID: info.ID, Name: info.Name, Level: info.Level})
		}
	}
	for _, requested := range state.RequestedMembers {
		view.Requests = append(view.Requests, membership.MemberRequest{Name: requested.Name, Replaces: requested.Replaces})
	}
	for _, member := range state.Members {
		view.Records = append(view.Records, membership.Record{ID: member.ID, Name: member.Name})
	}
	return view
}

// setStage fills in how far a listed member has come.
func setStage(member *api.Member, view membership.View, leaving map[api.MemberID]bool) {
	switch {
	case !member.Voter:
		member.Stage = api.StageCatchingUp
		if !member.Alive {
			member.Note = "it does not respond"
		}
	case leaving[member.ID]:
		member.Stage = api.StageLeaving
		if problem := membership.CheckRemoval(view.Members, member.ID); problem != nil {
			member.Note = problem.Detail
		}
	default:
		member.Stage = api.StageVoter
	}
	for _, request := range view.Requests {
		if newcomer, listed := view.Newcomer(request); listed && newcomer.ID == member.ID {
			member.Replaces = request.Replaces
		}
	}
}

// requestedMember describes a member that was requested and is not listed yet.
func (s *memberSet) requestedMember(view membership.View, request membership.MemberRequest) api.Member {
	member := api.Member{
		Name: request.Name, Stage: api.StageAwaited, Replaces: request.Replaces,
		Note: fmt.Sprintf("start it: stead control --name %s --data-dir NEW --join %s", request.Name, s.advertised),
	}
	if candidate, runs := view.Candidate(request.Name); runs {
		info, _ := s.local.directory.Info(candidate.ID)
		member.ID, member.API, member.Raft, member.Alive, member.Level = candidate.ID, info.API, info.Raft, true, candidate.Level
		member.Note = ""
		if problem := checkLevel(candidate, view.Level); problem != nil {
			member.Note = problem.Detail
		}
	}
	return member
}

// checkLevel refuses a process whose version is too old for the cluster.
func checkLevel(candidate membership.Candidate, level int) *api.Problem {
	if candidate.Level >= level {
		return nil
	}
	return api.NewProblem(api.CodeUnsupported, "%s supports levels up to %d, the cluster is at %d", candidate.Name, candidate.Level, level).
		WithNext("start it with a newer version")
}

// AddMember requests that a member be added, in the place of another if the request names one. The leader's
// memberReconciler does the rest. Repeating the request changes nothing.
func (s *memberSet) AddMember(ctx context.Context, origin fsm.Origin, request api.MemberAdd) (api.Member, error) {
	if err := api.ValidateMemberName(request.Name); err != nil {
		return api.Member{}, api.NewProblem(api.CodeInvalid, "%v", err).InField("name")
	}
	view, index := s.currentView()
	if index == 0 {
		return api.Member{}, noLeader()
	}
	replaces, settled, problem := view.Resolve(request.Name, request.Replaces)
	if problem != nil {
		return api.Member{}, problem
	}
	if candidate, runs := view.Candidate(request.Name); runs && !settled {
		if problem := checkLevel(candidate, view.Level); problem != nil {
			return api.Member{}, problem
		}
	}
	if !settled {
		if _, err := s.proposer.Propose(ctx, origin, fsm.RequestMember{Name: request.Name, Replaces: replaces, On: true}); err != nil {
			return api.Member{}, err
		}
		s.logger.Info("a new member was requested", "name", request.Name, "replaces", replaces, "actor", origin.Actor)
	}
	for _, member := range s.MemberList().Members {
		if member.Name == request.Name && (replaces == "" || member.ID != replaces) {
			return member, nil
		}
	}
	return api.Member{}, api.NewProblem(api.CodeConflict, "the request for %s was withdrawn in the meantime", request.Name)
}

// RemoveMember removes a member, given by name or id. If the member was only requested, it withdraws the request.
func (s *memberSet) RemoveMember(ctx context.Context, origin fsm.Origin, nameOrID string) error {
	for range removeAttempts {
		err := s.tryRemove(ctx, origin, nameOrID)
		if !errors.Is(err, consensus.ErrMoved) {
			return err
		}
	}
	return api.NewProblem(api.CodeConflict, "the members change all the time")
}

func (s *memberSet) tryRemove(ctx context.Context, origin fsm.Origin, nameOrID string) error {
	view, index := s.currentView()
	replica := s.local.raft.Load()
	if index == 0 || replica == nil {
		return noLeader()
	}
	target, listed, problem := view.Find(nameOrID)
	switch requested, found := s.local.State().RequestedMember(nameOrID); {
	case problem != nil:
		return problem
	case !listed && found:
		_, err := s.proposer.Propose(ctx, origin, fsm.RequestMember{Name: requested.Name})
		return err
	case !listed:
		return api.NewProblem(api.CodeMemberUnknown, "there is no member %s", api.Truncate(nameOrID))
	}
	if problem := membership.CheckRemoval(view.Members, target.ID); problem != nil {
		return problem
	}
	if target.Leader {
		return s.transferBeforeRemoval(target)
	}
	// The name is freed first. That is refused in the same cases as the removal itself, and if the removal then fails, the
	// leader's memberReconciler records the name again.
	if _, err := s.proposer.Propose(ctx, origin, fsm.ForgetMember{ID: target.ID}); err != nil {
		return err
	}
	if requested, found := s.local.State().RequestedMember(target.Name); found && requested.Replaces != target.ID {
		if _, err := s.proposer.Propose(ctx, fsm.By(origin.Actor), fsm.RequestMember{Name: requested.Name}); err != nil {
			return err
		}
	}
	s.logger.Info("removing a member", "id", target.ID, "actor", origin.Actor)
	proof, cancel := context.WithTimeout(ctx, removalProofTimeout)
	defer cancel()
	err := replica.RemoveServer(proof, target.ID, index)
	if errors.Is(err, consensus.ErrMoved) {
		return err
	}
	return asProblem(err)
}

// transferBeforeRemoval hands leadership over, because only another leader can remove this member. The error makes the
// client repeat its request to the new leader.
func (s *memberSet) transferBeforeRemoval(target membership.Member) error {
	if err := s.Transfer(""); err != nil {
		return err
	}
	return api.NewProblem(api.CodeNoLeader, "member %s was the leader and has handed over; the new leader can remove it", target.ID)
}
