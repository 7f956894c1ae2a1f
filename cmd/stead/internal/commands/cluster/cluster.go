// Package cluster has stead cluster.
package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/members"
)

// Command returns stead cluster.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "cluster",
		Short: "Show the cluster, change its settings, transfer the leadership",
		Args:  cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	o.List(command, nil, showCluster)
	show := &cobra.Command{Use: "show", Short: "Show settings, members and warnings", Args: cobra.NoArgs}
	o.List(show, nil, showCluster)
	command.AddCommand(
		show,
		clusterSetCommand(o),
		members.TransferCommand(o),
	)
	return command
}

func showCluster(s *connection.Session, _ []string) error {
	cluster, err := s.Client.Cluster(s.Context())
	if err != nil {
		return err
	}
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), cluster)
	}
	settings := cluster.Settings
	var facts output.Table
	facts.Add("cluster", cluster.Cluster)
	addService(&facts, cluster)
	facts.Add("ring", fmt.Sprintf("%s, %d slots, %s each, %s", cluster.Version, 1<<settings.SlotBits,
		output.Plural(settings.Replicas, "replica"), settings.Hash))
	if settings.State == api.StateManaged {
		facts.Add("replicas", fmt.Sprintf("%s, of which writes need %s in sync",
			cli.FormatAuto(settings.Replicas, settings.AutoReplicas), cli.FormatAuto(max(1, settings.MinInSync), settings.AutoMinInSync)))
	}
	if groups := settings.Groups; groups != 0 {
		facts.Add("groups", fmt.Sprintf("%d, %s to %s", groups, groups.Name(0), groups.Name(int(groups)-1)))
	}
	if settings.Balance != "" {
		facts.Add("balance", settings.Balance)
	}
	if settings.Direct > 0 {
		facts.Add("direct", "bodies from "+output.Size(settings.Direct)+" on")
	}
	if slices.ContainsFunc(cluster.Kinds, api.Kind.RunsPrograms) {
		facts.Add("disk margin", formatOnOff(settings.DiskMargin))
	}
	facts.Add("unassigned", output.Plural(cluster.Unassigned, "slot"))
	if cluster.Recovering > 0 {
		facts.Add("recovering", output.Plural(cluster.Recovering, "slot"))
	}
	if cluster.Degraded != nil {
		facts.Add("degraded", cluster.Degraded.Summary)
	}
	facts.Add("nodes", fmt.Sprintf("%d up, %d suspect, %d down, %d draining",
		cluster.Nodes.Up, cluster.Nodes.Suspect, cluster.Nodes.Down, cluster.Nodes.Draining))
	facts.Add("newest change", cluster.Change)
	facts.Add("term", cluster.Term)
	facts.Add("level", describeLevel(cluster))
	for _, warning := range cluster.Alarms {
		facts.Add("WARNING", s.Out.Hint(fmt.Sprint(warning)))
	}
	if err := facts.Write(s.Out.Stdout()); err != nil {
		return err
	}
	fmt.Fprintln(s.Out.Stdout())
	members := membersTable(cluster.Members)
	return members.Write(s.Out.Stdout())
}

// addService adds what the service is, and which requests it gets.
func addService(facts *output.Table, cluster api.Cluster) {
	settings := cluster.Settings
	state := "state " + string(settings.State)
	if settings.IsStateless() {
		state = "stateless"
	}
	facts.Add("service", fmt.Sprintf("%s (%s)", settings.Service, state))
	if len(cluster.Routes) > 0 {
		facts.Add("routes", strings.Join(cluster.Routes, ", "))
	}
	others := slices.DeleteFunc(slices.Clone(cluster.Services), func(name string) bool { return name == settings.Service })
	if len(others) > 0 {
		facts.Add("other services", strings.Join(others, ", "))
	}
	for _, kind := range cluster.Kinds {
		facts.Add("kind", kind.Describe())
	}
	if settings.IsStateless() {
		return
	}
	if settings.Cache {
		facts.Add("cache", "on: any node can serve any key")
	}
	if settings.HasSessions() {
		facts.Add("sessions", settings.Sessions)
		if rules, _ := settings.KeyRules(); len(rules) > 0 {
			facts.Add("former keys", fmt.Sprintf("%s (no-key=%s)", strings.Join(settings.Keys, ", "), settings.NoKey))
		}
		return
	}
	facts.Add("keys", strings.Join(settings.Keys, ", "))
	facts.Add("no key", settings.NoKey)
}

func describeLevel(cluster api.Cluster) string {
	switch next := cluster.NextLevel; {
	case cluster.LevelHeld:
		return fmt.Sprintf("%d, held", cluster.Level)
	case next == nil:
		return fmt.Sprint(cluster.Level)
	case next.Due.IsZero():
		return fmt.Sprintf("%d; stead doctor names the processes that level %d waits for", cluster.Level, next.Level)
	default:
		return fmt.Sprintf("%d; it rises to %d at %s", cluster.Level, next.Level, next.Due.Format(time.RFC3339))
	}
}

func membersTable(members []api.Member) output.Table {
	t := output.Table{Header: []string{"MEMBER", "API", "RAFT", "ROLE", "ALIVE", "APPLIED", "LEVEL"}}
	for _, member := range members {
		t.Add(member.ID, member.API, member.Raft, memberRole(member), output.YesNo(member.Alive), member.Applied, member.Level)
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
