package members

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// notFollowingShownMax is how many processes the warning about a member that leaves names.
const notFollowingShownMax = 20

func memberRemoveCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME|ID",
		Short: "Remove a member, or one that was added and has not joined yet",
		Long: `Remove a member, or one that was added and has not joined yet. Its process exits, and its data directory cannot be
used again. This fails if the remaining members that are up would not be a majority (quorum_at_risk).

With stead control --member-dead-after, the leader itself removes a member that has been silent for that time, provided
that three voters remain. The time starts again with each new leader.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: o.Complete(1, memberWords),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			if err := warnOfRemoval(s, args[0]); err != nil {
				return err
			}
			if err := s.Client.RemoveMember(s.Context(), args[0]); err != nil {
				return err
			}
			return s.Out.Print(map[string]string{"removed": args[0]}, func(t *output.Table) { t.Add(args[0], "removed") })
		}),
	}
}

// warnOfRemoval names the processes that may know no other member than the one that leaves. Their beats do not say which they know.
func warnOfRemoval(s *connection.Session, leaving string) error {
	list, err := s.Client.Members(s.Context())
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
	s.Out.Say("warning: these processes do not follow the members, and know only those that they were started with: %s", names)
	s.Out.Say("next:  if that names %s, restart them with the remaining members in --control", leaving)
	return nil
}
