package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

func clusterCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "cluster",
		Short: "Show the cluster, change its settings, transfer the leadership",
		Args:  cobra.NoArgs,
	}
	o := newOperator(command)
	o.list(command, nil, showCluster)
	show := &cobra.Command{Use: "show", Short: "Show settings, members and warnings", Args: cobra.NoArgs}
	o.list(show, nil, showCluster)
	command.AddCommand(
		show,
		clusterSetCommand(o),
		transferCommand(o),
	)
	return command
}

func showCluster(s *clientCommand, _ []string) error {
	cluster, err := s.Client.Cluster(s.Context())
	if err != nil {
		return err
	}
	if s.out.json {
		return writeJSON(s.out.stdout(), cluster)
	}
	settings := cluster.Settings
	var facts table
	facts.add("cluster", cluster.Cluster)
	facts.add("service", fmt.Sprintf("%s (state %s)", settings.Service, settings.State))
	for _, kind := range cluster.Kinds {
		facts.add("kind", kind.Describe())
	}
	if settings.Cache {
		facts.add("cache", "on: any node can serve any key")
	}
	facts.add("keys", strings.Join(settings.Keys, ", "))
	facts.add("no key", settings.NoKey)
	facts.add("ring", fmt.Sprintf("%s, %d slots, %s each, %s", cluster.Version, 1<<settings.SlotBits,
		plural(settings.Replicas, "replica"), settings.Hash))
	if settings.State == api.StateManaged {
		facts.add("replicas", fmt.Sprintf("%s, of which writes need %s in sync",
			formatAuto(settings.Replicas, settings.AutoReplicas), formatAuto(max(1, settings.MinInSync), settings.AutoMinInSync)))
	}
	if settings.Balance != "" {
		facts.add("balance", settings.Balance)
	}
	if settings.Direct > 0 {
		facts.add("direct", "bodies from "+formatSize(settings.Direct)+" on")
	}
	if slices.ContainsFunc(cluster.Kinds, api.Kind.RunsPrograms) {
		facts.add("disk margin", formatOnOff(settings.DiskMargin))
	}
	facts.add("unassigned", plural(cluster.Unassigned, "slot"))
	if cluster.Recovering > 0 {
		facts.add("recovering", plural(cluster.Recovering, "slot"))
	}
	if cluster.Degraded != nil {
		facts.add("degraded", cluster.Degraded.Summary)
	}
	facts.add("nodes", fmt.Sprintf("%d up, %d suspect, %d down, %d draining",
		cluster.Nodes.Up, cluster.Nodes.Suspect, cluster.Nodes.Down, cluster.Nodes.Draining))
	facts.add("newest change", cluster.Change)
	facts.add("term", cluster.Term)
	facts.add("level", cluster.Level)
	for _, warning := range cluster.Alarms {
		facts.add("WARNING", warning)
	}
	if err := facts.write(s.out.stdout()); err != nil {
		return err
	}
	fmt.Fprintln(s.out.stdout())
	members := membersTable(cluster.Members)
	return members.write(s.out.stdout())
}

func membersTable(members []api.Member) table {
	t := table{header: []string{"MEMBER", "API", "RAFT", "ROLE", "ALIVE", "APPLIED", "LEVEL"}}
	for _, member := range members {
		t.add(member.ID, member.API, member.Raft, memberRole(member), yesNo(member.Alive), member.Applied, member.Level)
	}
	return t
}

func memberRole(member api.Member) string {
	switch {
	case member.Leader:
		return "leader"
	case member.Voter:
		return "follower"
	default:
		return "non-voter"
	}
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

func formatAuto(number int, isAuto bool) string {
	if isAuto {
		return fmt.Sprintf("%d (%s)", number, auto)
	}
	return fmt.Sprint(number)
}
