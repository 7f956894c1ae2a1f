//go:build chaos

package chaos

import (
	"context"
	"errors"

	"github.com/stead-io/stead/internal/pace"
)

// otherControlPort is where a member listens after every other replacement. No flag of a node or proxy names it.
const otherControlPort = "7410"

func (l *Cluster) controlPortOf(member string) string {
	if _, hasMoved := l.movedMembers.Load(member); hasMoved {
		return otherControlPort
	}
	return controlPort
}

// possibleMembers returns all addresses that members may have during the run.
func (l *Cluster) possibleMembers() (addresses []string) {
	for _, name := range l.fleet.Members {
		addresses = append(addresses, l.at(name, controlPort), l.at(name, otherControlPort))
	}
	return addresses
}

// replaceMember kills a member, and replaces it as the manual says for a lost disk. The new member has the other port.
func (n *nemesis) replaceMember(ctx context.Context, s Fault) error {
	l, name := n.cluster, s.Victim
	l.processes[name].Kill()
	_ = pace.Sleep(ctx, s.Length)
	var refusal error
	err := await(ctx, "the replacement of "+name, func(ctx context.Context) bool {
		_, refusal = l.runCommand(ctx, "members", "replace", name, name, "--no-wait")
		return refusal == nil
	})
	if err != nil {
		return errors.Join(err, refusal)
	}
	if err := l.disks[name].Empty(); err != nil {
		return err
	}
	if _, hadMoved := l.movedMembers.LoadAndDelete(name); !hadMoved {
		l.movedMembers.Store(name, true)
	}
	l.processes[name].StartWith(l.command(name))
	if err := l.awaitReady(ctx, name); err != nil {
		return err
	}
	return await(ctx, "all members to vote", l.allMembersVote)
}

func (l *Cluster) allMembersVote(ctx context.Context) bool {
	list, err := l.client.Members(ctx)
	if err != nil || len(list.Members) != len(l.fleet.Members) {
		return false
	}
	for _, member := range list.Members {
		if !member.Voter {
			return false
		}
	}
	return true
}
