package nodes

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/doctor"
)

// drainInterval is the time between two requests for the progress of a drain.
const drainInterval = time.Second

func drainCommand(o *connection.Flags) *cobra.Command {
	var noWait bool
	var quietFor time.Duration
	command := &cobra.Command{
		Use:   "drain ID",
		Short: "Move all slots off a node",
		Long: `Move all slots off a node, and wait until it holds none and the proxies' requests at it have ended. Then it can be
stopped. A stream that goes on sending keeps the command waiting. Ctrl-C ends the waiting, not the drain; run the
command again to continue waiting.

In mode none, the command waits for every listed proxy, because one that is cut off from the members goes on using the
node. It fails after 20 s if a proxy sends no beats, unless its address refuses connections. If such a proxy is gone for
good, take it off the list with stead proxies dismiss.

In a service with sessions, the node keeps its sessions and gets no new ones. The command waits until no proxy has had a
request for it for --quiet-for, and until its streams have closed. A proxy counts from its own start at the earliest.
stead nodes remove ends the remaining sessions.

If a node that should receive a slot is down for 10 s, another one is chosen. If there is none, the drain waits until
you start or add a node; to accept fewer replicas instead, remove the node that is down. After a restore of the control
plane, the drain waits until all nodes have reported their slots. Busy slots are handed over one at a time, and a slot
whose alarms are being sent can take a minute.

The command refuses if a receiving node would need more space than stead nodes shows as FREE. Moves fill at most 80 % of
the space that a node can use for slots, unless a slot's replicas would otherwise be in fewer zones. The rest is for
the node's logs, so a disk under 5 GB can still become full.

A node with on_down reset only lends its slots: stead nodes undrain returns them, and stead nodes remove gives them up.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeNode(o),
		RunE: runForNode(o, func(s *connection.Session, id api.NodeID, _ []string) error {
			if quietFor < 0 {
				return exit.Usage("--quiet-for must not be negative")
			}
			changed, err := s.Client.Drain(s.Context(), id)
			if err != nil {
				return err
			}
			words := changes.Outcome{Did: fmt.Sprintf("began to drain %s", id), Unneeded: fmt.Sprintf("%s was already draining", id), MovesSlots: noWait, LeftOn: diskOf(id)}
			if err := changes.Print(s, changed, words); err != nil || noWait {
				return err
			}
			return AwaitDrained(s, id, changed, quietFor)
		}),
	}
	command.Flags().BoolVar(&noWait, "no-wait", false, "do not wait until the node holds no slots")
	command.Flags().DurationVar(&quietFor, "quiet-for", api.SessionsQuietDefault, "`duration` without a request after which the node's sessions count as over")
	return command
}

// AwaitDrained shows the progress of a drain until the node holds no slots, and any sessions have been quiet for some time.
func AwaitDrained(s *connection.Session, id api.NodeID, changed api.ChangeResponse, quietFor time.Duration) error {
	ctx, stop := context.WithCancel(s.Context())
	d := &drainProgress{members: s.Client, out: s.Out, node: id, change: changed.Change, since: changed.Version, line: s.Out.Progress(), quietFor: quietFor}
	feeds := make(chan api.SlotFeed)
	var watching sync.WaitGroup
	watching.Go(func() {
		_ = s.Client.WatchSlots(ctx, func(feed api.SlotFeed) {
			select {
			case feeds <- feed:
			case <-ctx.Done():
			}
		})
	})
	err := d.follow(ctx, feeds)
	stop()
	watching.Wait()
	d.line.End()
	switch {
	case err != nil:
		return err
	case s.Context().Err() != nil:
		return exit.WithAdvice(
			fmt.Errorf("no longer waiting; the drain of %s continues", id),
			fmt.Sprintf("to continue waiting: stead nodes drain %s; to end the drain: stead nodes undrain %s", id, id),
		)
	}
	if d.sessions != nil {
		s.Out.Say("%s has no streams, and its sessions have been quiet for %v", id, api.Duration(quietFor))
		return nil
	}
	s.Out.Say("%s holds no slots", id)
	tellFilesLeft(s, id)
	return nil
}

// tellFilesLeft names the files that only a drained node has, because they are not replicated.
func tellFilesLeft(s *connection.Session, id api.NodeID) {
	node, err := s.Client.Node(s.Context(), id)
	if err != nil {
		s.Out.Say("cannot find out whether files stay behind on %s: %v", id, err)
		return
	}
	for _, finding := range doctor.FileFindings(node) {
		s.Out.Say("%s", output.DescribeFinding(finding))
	}
}

// drainProgress follows a drain.
type drainProgress struct {
	members *client.Client
	out     *output.Printer
	node    api.NodeID
	change  api.ChangeID
	since   api.Version // of the ring that has the drain; a member that lags behind may know none of the node's slots
	line    *output.ProgressLine

	quietFor time.Duration
	sessions *sessionWait // nil unless the service has sessions

	version   api.Version // of the last feed
	handsOver bool
	held      map[api.Slot]heldSlot
	total     int // the most slots that it has held since the command started
	pace      api.Progress
	mark      drainMark
	moved     time.Time // when the mark was last new
	told      []string  // reasons for waiting that were printed
}

// heldSlot is a slot that the node still holds, or may hold.
type heldSlot struct {
	api.SlotConfig
	isUnplanned bool // no plan takes the slot away
}

// follow shows progress until the node holds no slots, the drain was ended, or the context ends.
func (d *drainProgress) follow(ctx context.Context, feeds <-chan api.SlotFeed) error {
	interval := time.NewTicker(drainInterval)
	defer interval.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case feed := <-feeds:
			d.applyFeed(feed)
			isEmpty := len(d.held) == 0 && feed.Version.Compare(d.since) >= 0
			if isEmpty && feed.Settings.State == api.StateNone {
				d.beginSessionWait(feed.Settings)
				return d.awaitRequests(ctx, feed.Version)
			} else if isEmpty {
				return nil
			}
		case <-interval.C:
			if err := d.askRate(ctx); err != nil {
				return err
			}
			d.tellWaits(d.findWaits(ctx))
		}
		d.line.Show(d.total-len(d.held), d.total, d.describe())
	}
}

func (d *drainProgress) applyFeed(feed api.SlotFeed) {
	if feed.Full {
		d.held = make(map[api.Slot]heldSlot)
	}
	handsOver := feed.Settings.State != api.StateNone
	for _, config := range feed.Slots {
		delete(d.held, config.Slot)
		isWanted := handsOver && slices.Contains(config.Want, d.node) // until the drain is planned, the node may still get the slot
		hasNoTaker := handsOver && len(config.Want) == 0
		if config.Holds(d.node) || isWanted || config.Recovering {
			d.held[config.Slot] = heldSlot{SlotConfig: config, isUnplanned: isWanted || hasNoTaker}
		}
	}
	d.version, d.handsOver = feed.Version, handsOver
	d.total = max(d.total, len(d.held))
}

// askNode returns the node, and an error if its drain was ended. It ignores other errors, because the next request may succeed.
func (d *drainProgress) askNode(ctx context.Context) (api.Node, error) {
	node, err := d.members.Node(ctx, d.node)
	switch {
	case api.CodeOf(err) == api.CodeNodeUnknown:
		return node, fmt.Errorf("%s was removed", d.node)
	case err == nil && !node.Draining:
		return node, fmt.Errorf("the drain of %s was ended; it still holds %s", d.node, output.Plural(len(d.held), "slot"))
	}
	return node, nil
}

// askRate gets the rate of the drain. Its error is that of askNode.
func (d *drainProgress) askRate(ctx context.Context) error {
	node, err := d.askNode(ctx)
	if err != nil {
		return err
	}
	if d.change == 0 {
		d.change = d.findChange(ctx)
	}
	if change, err := d.members.Change(ctx, d.change); err == nil && d.change != 0 {
		d.pace = change.Progress
	}
	if node.Moves != nil { // the node knows better: some of its slots may move for an earlier change
		d.pace.InUse = node.Moves.InUse
	}
	return nil
}

// findChange returns the running change that drains the node, if the drain was requested before this command started. It
// returns 0 if there is none.
func (d *drainProgress) findChange(ctx context.Context) api.ChangeID {
	running, _ := changes.Running(ctx, d.members)
	for _, change := range running {
		if change.Node == d.node || change.Kind == "plan" {
			return change.ID
		}
	}
	return 0
}

// describe returns the rate, the bytes left, the expected end, and for whom the drain waits, as far as known.
func (d *drainProgress) describe() string {
	text := ""
	if d.pace.Rate > 0 {
		text += fmt.Sprintf("  %s/s", output.Bytes(d.pace.Rate))
	}
	if d.pace.BytesLeft > 0 {
		text += fmt.Sprintf("  %s left", output.Bytes(d.pace.BytesLeft))
	}
	if left := changes.TimeLeft(d.pace, changes.TimeUnknown); left != "" {
		text += "  " + left
	}
	for _, wait := range d.pace.Waits {
		text += fmt.Sprintf("  %s for %s", changes.WaitingSlots(wait.Slots), wait.Node)
	}
	if use := d.pace.InUse; use != nil {
		text += fmt.Sprintf("  %d not idle yet", use.Slots)
		if use.Oldest != nil {
			text += ", oldest room " + changes.DescribeRoom(*use.Oldest)
		}
	}
	return text
}

// tellWaits prints for whom the drain waits and what to do about it, once for each reason.
func (d *drainProgress) tellWaits(reasons []changes.WaitReason) {
	for _, reason := range reasons {
		if !slices.Contains(d.told, reason.Kind) {
			d.told = append(d.told, reason.Kind)
			d.line.End()
			d.out.Say("%s", reason.Text)
		}
	}
}
