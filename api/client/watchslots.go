package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/slotfeed"
)

// WatchSlots calls onFeed with the configurations of all slots, and then with those that change, until the context ends. It
// returns the context's error.
//
// The cursor increases with each call. A feed with a new generation has all slots. A feed may repeat configurations of an
// earlier one. WatchSlots retries errors forever, with the next member. It does not call onFeed concurrently.
func (c *Client) WatchSlots(ctx context.Context, onFeed func(api.SlotFeed)) error {
	w := &slotWatcher{client: c, onFeed: onFeed}
	return c.pollLoop(ctx, "slots", w.poll)
}

type slotWatcher struct {
	client  *Client
	onFeed  func(api.SlotFeed)
	cluster api.ClusterID
	cursor  api.SlotCursor // of the last feed; zero before the first
	version api.Version    // of the ring at the last feed
	chase   lagWatch
}

// poll gets the next feed from a member and accepts it.
func (w *slotWatcher) poll(ctx context.Context, member int) error {
	began := time.Now()
	got, err := w.longPoll(ctx, member)
	switch {
	case api.CodeOf(err) == api.CodeWrongCluster:
		return errCluster
	case err != nil:
		return err
	case w.hasCursor() && got.cluster != "" && got.cluster != w.cluster:
		return errCluster
	case got.status == http.StatusNoContent && time.Since(began) < pollMin:
		return errEmpty
	case got.status == http.StatusNoContent:
		return nil
	}
	feed, err := slotFeedOf(got)
	if err != nil {
		return err
	}
	return w.accept(feed)
}

// slotTypes are the forms in which slots are read.
const slotTypes = api.TypeSlots + ", " + api.TypeJSON

func slotFeedOf(got resp) (feed api.SlotFeed, err error) {
	if got.kind == api.TypeSlots {
		return slotfeed.Decode(got.body)
	}
	return feed, got.json(&feed)
}

func (w *slotWatcher) longPoll(ctx context.Context, member int) (resp, error) {
	if !w.hasCursor() {
		return w.client.roundTrip(ctx, member, request{
			method: http.MethodGet, path: slotsPath, accept: slotTypes, timeout: fetchTimeout,
		})
	}
	return w.chase.poll(ctx, w.client, member, w.version, request{
		path: slotsPath, accept: slotTypes, query: url.Values{"after": {w.cursor.String()}}, cluster: w.cluster,
	})
}

func (w *slotWatcher) hasCursor() bool { return w.cluster != "" }

var errGap = errors.New("the member left out slots that have changed")

// accept calls onFeed if the feed is of the same cluster, newer, and without a gap.
func (w *slotWatcher) accept(feed api.SlotFeed) error {
	switch {
	case feed.Cluster == "" || w.hasCursor() && feed.Cluster != w.cluster:
		return errCluster
	case w.hasCursor() && feed.Cursor.Compare(w.cursor) <= 0:
		return errStale
	case !feed.Full && feed.Cursor.Generation != w.cursor.Generation:
		return errGap
	}
	w.cluster, w.cursor, w.version = feed.Cluster, feed.Cursor, feed.Version
	w.onFeed(feed)
	return nil
}
