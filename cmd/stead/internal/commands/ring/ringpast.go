package ring

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

func sayGaps(out *output.Printer, gaps []api.HistoryGap) {
	for _, gap := range gaps {
		out.Say("the history knows nothing from %s to %s, before a restore", output.Time(gap.From), output.Time(gap.To))
	}
}

func changeName(id api.ChangeID) string {
	if id == 0 {
		return ""
	}
	return string(api.PointAfter(id))
}

func causeOfMove(move api.KeyMove) string {
	switch {
	case move.Change == 0:
		return "not recorded by the release of that time"
	case move.Cause == "":
		return "no longer kept"
	case move.Lossy:
		return move.Cause + " (lossy)"
	default:
		return move.Cause
	}
}

// formatExactTime returns a time as exactly as the history has it, so that --at can take it.
func formatExactTime(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000Z") }

// addAtFlag adds --at. The returned function reads it; the point is empty if the flag is not set.
func addAtFlag(command *cobra.Command) func() (api.RingPoint, error) {
	flag := cli.AddHistoryTimeFlag(command.Flags(), "at", "show the past at this `point`: a version, a change such as c12, or a time")
	return func() (api.RingPoint, error) {
		if !flag.IsSet || ringPoint.MatchString(flag.Text) {
			return api.RingPoint(flag.Text), nil
		}
		at, err := flag.Read(time.Now())
		return api.PointAt(at), err
	}
}

var pastRingColumns = ringColumns[1:] // the index of a node is not kept

// showPastRing is stead ring show --at.
func showPastRing(s *connection.Session, at api.RingPoint) error {
	then, err := s.Client.PrimariesAt(s.Context(), at)
	if err != nil {
		return err
	}
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), then)
	}
	slots, unassigned, most := len(then.Primaries), len(then.Primaries), 1
	for _, node := range then.Nodes {
		unassigned -= node.Slots
		most = max(most, node.Slots)
	}
	var facts output.Table
	facts.Add("at", then.At)
	facts.Add("version", then.Version)
	facts.Add("slots", fmt.Sprintf("%d, %d unassigned", slots, unassigned))
	for _, name := range slices.Sorted(maps.Keys(then.Settings)) {
		facts.Add(name, then.Settings[name])
	}
	if then.Settings == nil {
		facts.Add("settings", "no longer known")
	}
	nodes := output.Table{Header: pastRingColumns}
	for _, node := range then.Nodes {
		nodes.Add(node.ID, node.Address, node.Status, node.Slots, drawShare(node.Slots, slots, most))
	}
	return writeRing(s.Out, facts, nodes)
}

// addStay adds the moves before and after the point of a location.
func addStay(t *output.Table, past *api.LocationAt) {
	if past.Keys != nil {
		t.Add("key rules", strings.Join(past.Keys, ", "))
	}
	if past.PrimaryOnly {
		t.Add("followers", "no longer known")
	}
	if past.Since == nil {
		t.Add("since", "before the history begins")
	} else {
		t.Add("since", describeMove(*past.Since, "from "+string(cmp.Or(past.Since.From, "no node"))))
	}
	if past.Until != nil {
		t.Add("until", describeMove(*past.Until, "to "+string(cmp.Or(past.Until.To, "no node"))))
	}
}

func describeMove(move api.KeyMove, direction string) string {
	text := fmt.Sprintf("%s, %s: %s", formatExactTime(move.Time), direction, causeOfMove(move))
	if move.Actor != "" {
		text += ", by " + move.Actor
	}
	if move.Change != 0 {
		text += " (" + changeName(move.Change) + ")"
	}
	return text
}
