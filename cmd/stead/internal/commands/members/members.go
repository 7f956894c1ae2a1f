// Package members has stead members, and the transfer of the leadership.
package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const (
	memberWaitDefault = 10 * time.Minute
	memberPoll        = 300 * time.Millisecond
)

// Command returns stead members.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "members",
		Short: "List the control plane's members; add, remove or replace one",
		Long: `List the control plane's members; add, remove or replace one. To add a member, start a process with an empty
--data-dir and an existing member in --join, and then add its name:

  stead control --name c4 --data-dir c4 --join 10.0.0.1:7400
  stead members add c4

It first receives the log, and gets a vote when it has caught up. You can take the two steps in either order.

Nodes, proxies and client libraries begin with the addresses in --control, which may be those of a balancer or a tunnel.
They learn the present members, and use a member's own address once they have found their cluster there. After a restart,
they use the saved list, unless --control has changed. A process needs new addresses in --control if it was stopped or
unreachable while all the members that it knew were replaced.`,
		Args: cobra.NoArgs,
	}
	o := connection.AddClusterFlags(command)
	o.List(command, memberColumns, listMembers)
	command.AddCommand(
		memberAddCommand(o, "add NAME", "Add a member", cobra.ExactArgs(1)),
		memberAddCommand(o, "replace OLD NEW", "Replace a member; NEW can be the same name, for a member that has lost its disk", cobra.ExactArgs(2)),
		memberRemoveCommand(o),
		TransferCommand(o),
	)
	return command
}

// TransferCommand returns the subcommand transfer of members and cluster.
func TransferCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use:               "transfer [NAME]",
		Short:             "Make another member the leader; without NAME, Raft chooses one",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: o.Complete(1, memberWords),
		RunE:              o.Run(transferLeader),
	}
}

// transferLeader names the leader only as the members do afterwards: another member than the chosen one can win the election.
func transferLeader(s *connection.Session, args []string) error {
	err := s.Client.TransferLeader(s.Context(), strings.Join(args, ""))
	if err != nil || s.Out.JSON {
		return err
	}
	list, err := s.Client.Members(client.WithConsistency(s.Context(), "default"))
	leader := slices.IndexFunc(list.Members, func(member api.Member) bool { return member.Leader })
	if err != nil || leader < 0 {
		s.Out.Say("asked for the transfer, but the new leader is not known yet: see stead members")
		return nil
	}
	s.Out.Say("member %s is the leader", list.Members[leader].Name)
	return nil
}

var memberColumns = []string{"NAME", "ID", "API", "VOTER", "LEADER", "ALIVE", "APPLIED", "LEVEL", "STAGE", "NOTE"}

func listMembers(s *connection.Session, _ []string) error {
	list, err := s.Client.Members(s.Context())
	if err != nil {
		return err
	}
	return s.Out.Print(list, func(t *output.Table) {
		t.Header = memberColumns
		for _, member := range list.Members {
			t.Add(member.Name, member.ID, member.API, output.YesNo(member.Voter), output.YesNo(member.Leader), output.YesNo(member.Alive),
				member.Applied, member.Level, member.Stage, member.Note)
		}
	})
}

// memberAddCommand returns the subcommand "add NAME" or "replace OLD NEW".
func memberAddCommand(o *connection.Flags, use, short string, args cobra.PositionalArgs) *cobra.Command {
	wait := memberWaitFlags{}
	command := &cobra.Command{
		Use: use, Short: short, Args: args, ValidArgsFunction: o.Complete(1, memberWords),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			name, replaces := args[len(args)-1], ""
			if len(args) > 1 {
				replaces = args[0]
			}
			if err := api.ValidateMemberName(name); err != nil {
				return exit.AsUsage(err)
			}
			if replaces != "" {
				if err := warnOfRemoval(s, replaces); err != nil {
					return err
				}
			}
			member, err := s.Client.AddMember(s.Context(), name, replaces)
			if err != nil {
				return err
			}
			return wait.wait(o, s, member)
		}),
	}
	wait.add(command)
	return command
}

// memberWaitFlags say whether, and how long, a command waits for a new member.
type memberWaitFlags struct {
	not   bool
	limit time.Duration
}

func (w *memberWaitFlags) add(command *cobra.Command) {
	command.Flags().BoolVar(&w.not, "no-wait", false, "do not wait until the member has a vote; stead members shows its stage")
	command.Flags().DurationVar(&w.limit, "timeout", memberWaitDefault, "how long to wait until the member has a vote")
	cli.NameSetting(command.Flags(), "timeout", "wait")
}

var errStillWaiting = errors.New("the member has no vote yet")

// wait waits until a new member has a vote, and the member that it replaces has been removed.
func (w *memberWaitFlags) wait(o *connection.Flags, s *connection.Session, member api.Member) error {
	if w.not {
		return printMember(s.Out, member)
	}
	ctx, cancel := context.WithTimeout(s.Context(), w.limit)
	defer cancel()
	name, replaces, said := member.Name, member.Replaces, ""
	for {
		list, err := membersOrAsk(ctx, o, s, member)
		if err == nil {
			now, replaced := findMember(list, name, replaces)
			member = now
			if now.Stage == api.StageVoter && !replaced && now.Replaces == "" {
				return printMember(s.Out, now)
			}
			if said = reportMember(s.Out, said, now, list.Applied); now.Name == "" {
				return exit.WithAdvice(fmt.Errorf("member %s was removed", name), "see the members: stead members")
			}
		}
		select {
		case <-time.After(memberPoll):
		case <-ctx.Done():
			return exit.WithAdvice(fmt.Errorf("stopped waiting: %w", errStillWaiting), "it will get one when it has caught up; see its stage: stead members")
		}
	}
}

// findMember returns the new member, and whether the one that it replaces still exists.
func findMember(list api.MemberList, name string, replaces api.MemberID) (now api.Member, replaced bool) {
	for _, member := range list.Members {
		if member.Name == name && (member.ID != replaces || replaces == "") {
			now = member
		}
	}
	replaced = replaces != "" && slices.ContainsFunc(list.Members, func(m api.Member) bool { return m.ID == replaces })
	return now, replaced
}

// reportMember prints the stage of a member if it differs from what was said before, and returns it.
func reportMember(out *output.Printer, said string, now api.Member, leader uint64) string {
	line := fmt.Sprintf("%s: %s", now.Name, now.Stage)
	switch {
	case now.Stage == api.StageCatchingUp:
		line = fmt.Sprintf("%s: catching up, %d of %d log entries", now.Name, now.Applied, leader)
	case now.Stage == api.StageVoter:
		line = fmt.Sprintf("%s: has a vote; %s leaves", now.Name, now.Replaces)
	}
	if now.Note != "" {
		line += ": " + now.Note
	}
	if line != said && now.Name != "" {
		out.Say("%s", line)
	}
	return line
}

func printMember(out *output.Printer, member api.Member) error {
	if member.Stage == api.StageVoter {
		out.Tell("member %s has a vote", member.Name)
	} else {
		out.Tell("requested member %s; it has no vote yet: see stead members", member.Name)
	}
	return out.Print(member, func(t *output.Table) { t.Add(member.Name, member.ID, string(member.Stage)) })
}

// membersOrAsk lists the members. If that fails, it asks the new member, because --control may name only the one that has left.
func membersOrAsk(ctx context.Context, o *connection.Flags, s *connection.Session, added api.Member) (api.MemberList, error) {
	list, failure := s.Client.Members(ctx)
	if failure == nil || added.API == "" {
		return list, failure
	}
	direct, err := o.Connect(s.Command, added.API)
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

func memberWords(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.Members(ctx)
	for _, member := range list.Members {
		words = append(words, fmt.Sprintf("%s\t%s", member.Name, member.API))
	}
	return words
}
