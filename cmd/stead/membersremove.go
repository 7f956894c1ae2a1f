package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// notFollowingShownMax is how many processes the warning about a member that leaves names.
const notFollowingShownMax = 20

// warnOfRemoval names the processes that may know no other member than the one that leaves. Their beats do not say which they know.
func warnOfRemoval(s *clientCommand, leaving string) error {
	list, err := s.Members(s.command.Context())
	if err != nil {
		return err
	}
	isVoter := slices.ContainsFunc(list.Members, func(member api.Member) bool {
		isMeant := member.Name == leaving || string(member.ID) == leaving
		return isMeant && member.Voter
	})
	if !isVoter || len(list.NotFollowing) == 0 {
		return nil
	}
	shown := min(len(list.NotFollowing), notFollowingShownMax)
	names := strings.Join(list.NotFollowing[:shown], ", ")
	if more := len(list.NotFollowing) - shown; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	s.say("warning: these processes are of an earlier version, and know only the members in their --control: %s", names)
	s.say("next:  if that names %s, restart them with the remaining members in --control", leaving)
	return nil
}

// membersOrAsk lists the members. If that fails, it asks the new member, because --control may name only the one that has left.
func membersOrAsk(ctx context.Context, o *clientFlags, s *clientCommand, added api.Member) (api.MemberList, error) {
	list, failure := s.Members(ctx)
	if failure == nil || added.API == "" {
		return list, failure
	}
	direct, err := o.connect(s.command, added.API)
	if err != nil {
		return api.MemberList{}, err
	}
	defer direct.Close()
	list, err = direct.Members(ctx)
	isSameCluster := slices.ContainsFunc(list.Members, func(member api.Member) bool { return member.ID == added.ID })
	if err != nil || !isSameCluster {
		return api.MemberList{}, failure
	}
	return list, nil
}
