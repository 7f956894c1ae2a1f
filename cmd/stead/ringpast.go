package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

func sayGaps(out *printer, gaps []api.HistoryGap) {
	for _, gap := range gaps {
		out.say("the history knows nothing from %s to %s, before a restore", formatTime(gap.From), formatTime(gap.To))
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
		return fmt.Sprintf("not recorded below level %d", api.HistoryLevel)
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
	flag := addHistoryTimeFlag(command.Flags(), "at", "show the past at this `point`: a version, a change such as c12, or a time")
	return func() (api.RingPoint, error) {
		if !flag.isSet || ringPoint.MatchString(flag.text) {
			return api.RingPoint(flag.text), nil
		}
		at, err := flag.read(time.Now())
		return api.PointAt(at), err
	}
}

var pastRingColumns = ringColumns[1:] // the index of a node is not kept

// showPastRing is stead ring show --at.
func showPastRing(s *clientCommand, at api.RingPoint) error {
	then, err := s.Client.PrimariesAt(s.Context(), at)
	if err != nil {
		return err
	}
	if s.out.json {
		return writeJSON(s.out.stdout(), then)
	}
	slots, unassigned, most := len(then.Primaries), len(then.Primaries), 1
	for _, node := range then.Nodes {
		unassigned -= node.Slots
		most = max(most, node.Slots)
	}
	var facts table
	facts.add("at", then.At)
	facts.add("version", then.Version)
	facts.add("slots", fmt.Sprintf("%d, %d unassigned", slots, unassigned))
	nodes := table{header: pastRingColumns}
	for _, node := range then.Nodes {
		nodes.add(node.ID, node.Address, node.Status, node.Slots, drawShare(node.Slots, slots, most))
	}
	return writeRing(s.out, facts, nodes)
}

// addStay adds the moves before and after the point of a location.
func addStay(t *table, past *api.LocationAt) {
	if past.PrimaryOnly {
		t.add("followers", "no longer known")
	}
	if past.Since == nil {
		t.add("since", "before the history begins")
	} else {
		t.add("since", describeMove(*past.Since, "from "+string(cmp.Or(past.Since.From, "no node"))))
	}
	if past.Until != nil {
		t.add("until", describeMove(*past.Until, "to "+string(cmp.Or(past.Until.To, "no node"))))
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
