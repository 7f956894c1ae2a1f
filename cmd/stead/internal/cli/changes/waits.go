package changes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// TimeUnknown is shown while the pace of a change is not known.
const TimeUnknown = "time left not known yet"

// TimeLeft returns how long a running change will probably take, such as "about 12s left", or unknown if no slot moved lately. It
// returns "" if the change waits for a node or for slots in use, or has ended.
func TimeLeft(progress api.Progress, unknown string) string {
	switch {
	case progress.Done == progress.Total:
		return ""
	case progress.End != nil:
		return fmt.Sprintf("about %v left", max(time.Second, time.Until(*progress.End)).Round(time.Second))
	case len(progress.Waits) > 0, progress.InUse != nil:
		return ""
	default:
		return unknown
	}
}

// SearchedMax is how many of the newest changes of the ring are searched for running ones.
const SearchedMax = 100

// Running returns the changes that are moving slots, the newest first.
func Running(ctx context.Context, members *client.Client) ([]api.Change, error) {
	list, err := members.RingChanges(ctx, SearchedMax)
	return slices.DeleteFunc(list.Changes, func(change api.Change) bool { return change.Status != api.ChangeRunning }), err
}

// Describe says how far a running change is. One that was planned together with a later one has no progress of its own.
func Describe(change api.Change) string {
	remarks := []string{change.Detail}
	if change.Progress.Total > 0 || change.Detail == "" {
		remarks = append([]string{FormatProgress(change.Progress) + " slots"}, DescribeRunning(change.Progress, TimeUnknown)...)
	}
	return fmt.Sprintf("change %d (%s): %s", change.ID, change.Cause, strings.Join(remarks, "; "))
}

// DescribeRunning says how long a running change will take, and what it waits for.
func DescribeRunning(progress api.Progress, unknown string) (remarks []string) {
	if left := TimeLeft(progress, unknown); left != "" {
		remarks = append(remarks, left)
	}
	for _, reason := range WaitReasons(progress) {
		remarks = append(remarks, reason.Text)
	}
	return remarks
}

// WaitReason says what a change waits for. kind is the same while only numbers change.
type WaitReason struct{ Kind, Text string }

// WaitReasons says for which nodes and rooms slots of a running change wait, what to do about it, and which slot is blocked first.
func WaitReasons(progress api.Progress) (reasons []WaitReason) {
	for _, wait := range progress.Waits {
		reasons = append(reasons, WaitReason{
			Kind: string(wait.Node) + " " + wait.Next,
			Text: fmt.Sprintf("%s for %s, which is down since %s: %s", WaitingSlots(wait.Slots), wait.Node, output.Time(wait.Since), wait.Next),
		})
	}
	if progress.InUse != nil {
		reasons = append(reasons, inUseReason(*progress.InUse))
	}
	if len(progress.Blocked) > 0 {
		first := progress.Blocked[0]
		reasons = append(reasons, WaitReason{
			Kind: string(first.To) + " " + first.Reason,
			Text: fmt.Sprintf("blocked: slot %d to %s: %s", first.Slot, first.To, first.Reason),
		})
	}
	return reasons
}

// inUseReason says for how long slots must be idle, which room is the oldest, and how to end it.
func inUseReason(use api.SlotsInUse) WaitReason {
	text := fmt.Sprintf("%s to be idle (no socket or request for %v)", WaitingSlots(use.Slots), use.Idle)
	if use.WaitMax > 0 {
		text += fmt.Sprintf(", for %v at most", use.WaitMax)
	}
	kind := "in use"
	if room := use.Oldest; room != nil {
		kind = "room"
		text += fmt.Sprintf("; the oldest room is %s, since %s", DescribeRoom(*room), output.Time(room.Since))
	}
	if use.Next != "" {
		text += "; " + use.Next
	}
	return WaitReason{Kind: kind, Text: text}
}

// DescribeRoom names a room and its slot. Not everyone may see its key.
func DescribeRoom(room api.Room) string {
	if room.Key == "" {
		return fmt.Sprintf("in slot %d", room.Slot)
	}
	return fmt.Sprintf("%s in slot %d", api.Truncate(room.Key), room.Slot)
}

// WaitingSlots returns "1 slot waits" or "2 slots wait".
func WaitingSlots(count int) string {
	if count == 1 {
		return "1 slot waits"
	}
	return fmt.Sprintf("%d slots wait", count)
}

// FormatProgress returns "3 of 8", or "8" at the end.
func FormatProgress(progress api.Progress) string {
	if progress.Done == progress.Total {
		return fmt.Sprint(progress.Done)
	}
	return fmt.Sprintf("%d of %d", progress.Done, progress.Total)
}
