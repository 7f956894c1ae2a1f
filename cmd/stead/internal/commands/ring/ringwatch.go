package ring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// causesMax is the maximum number of versions whose causes are in one line.
const causesMax = 4

func watchCommand(o *connection.Flags) *cobra.Command {
	var count int
	command := &cobra.Command{
		Use:   "watch",
		Short: "Print each new version of the ring",
		Long: `Print a line for the current ring and for each new version, until Ctrl-C: the time, the version, its cause and who
requested it, how many slots moved, and how many each node has. With -o json the first line is the full ring; the
others are the differences to the line before.`,
		Args: cobra.NoArgs,
		RunE: o.Run(func(s *connection.Session, _ []string) error { return watch(s, count) }),
	}
	command.Flags().IntVar(&count, "count", 0, "end after this number of versions; 0: never")
	return command
}

// watch returns no error when it is interrupted.
func watch(s *connection.Session, count int) error {
	first, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	var previous *ring.View
	var failed error
	seen := 0
	show := func(view *ring.View) {
		failed = printVersion(s, previous, view)
		previous = view
		if seen++; failed != nil || seen == count {
			cancel()
		}
	}
	show(first)
	_ = s.Client.Watch(ctx, first, show)
	return failed
}

func printVersion(s *connection.Session, previous, view *ring.View) error {
	switch {
	case s.Out.JSON && previous == nil:
		return output.WriteJSON(s.Out.Stdout(), view.JSON())
	case s.Out.JSON:
		settings := &view.Settings
		if view.Settings.Equal(previous.Settings) {
			settings = nil
		}
		return output.WriteJSON(s.Out.Stdout(), ring.Between(previous.Table, view.Table).Message(settings))
	}
	why, moved := "now", "-"
	if previous != nil {
		why = causesBetween(s, previous.Table.Version, view.Table.Version)
		moved = output.Plural(ring.Diff(previous.Table, view.Table).Moved, "slot") + " moved"
	}
	_, err := fmt.Fprintf(s.Out.Stdout(), "%s  ring %s  %s  %s  %s\n",
		time.Now().UTC().Format("15:04:05.000"), view.Table.Version, why, moved, shares(view.Table))
	return err
}

// causesBetween returns what led from one version to another, and who requested it: "drain n2 by ann@desk".
func causesBetween(s *connection.Session, from, to api.Version) string {
	if from.Generation != to.Generation || to.Number <= from.Number {
		return "restored"
	}
	span := int(min(to.Number-from.Number, causesMax))
	versions, err := s.Client.Versions(s.Context(), to.Number+1, span)
	if err != nil {
		return "-" // show the ring without its history
	}
	var causes []string
	for _, version := range slices.Backward(versions.Versions) {
		cause := version.Cause
		if version.Change > 0 {
			cause = causeBy(s, cause, version.Change)
		}
		if !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	return strings.Join(causes, ", ")
}

// causeBy adds who requested a change, if the history still has it.
func causeBy(s *connection.Session, cause string, id api.ChangeID) string {
	change, err := s.Client.Change(s.Context(), id)
	if err != nil {
		return cause
	}
	return fmt.Sprintf("%s by %s", cause, change.Actor)
}

// shares returns each node with its number of slots, and its status if that is not up.
func shares(table *ring.Table) string {
	counts, unassigned := primaries(table)
	var parts []string
	for index, node := range table.Nodes {
		if node.ID == "" {
			continue
		}
		part := fmt.Sprintf("%s:%d", node.ID, counts[index])
		if node.Status != ring.StatusUp {
			part += "(" + node.Status.String() + ")"
		}
		parts = append(parts, part)
	}
	if unassigned > 0 {
		parts = append(parts, fmt.Sprintf("unassigned:%d", unassigned))
	}
	return strings.Join(parts, " ")
}
