package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

const pollTypes = api.TypeRingDelta + ", " + api.TypeRing

var (
	errStale = errors.New("the member has no newer ring")
	errEmpty = errors.New("the member responded to the poll too early and without a ring")
)

// Watch calls onView for each new version of the ring, until the context ends. It returns the context's error. have is the
// ring that the caller has already; nil means none.
//
// Each ring is newer than the previous one, but versions may be skipped. All are of the same cluster, except that a ring
// without nodes may be followed by one of another cluster, after a restore. If the members belong to different clusters,
// the first ring is chosen as by Ring. Watch retries errors forever, with the next member. It does not call onView
// concurrently.
func (c *Client) Watch(ctx context.Context, have *ring.View, onView func(*ring.View)) error {
	w := &watcher{client: c, have: have, onView: onView}
	w.setCluster()
	return c.pollLoop(ctx, "ring", w.poll)
}

type watcher struct {
	client *Client
	have   *ring.View
	onView func(*ring.View)
	chase  lagWatch
}

// poll gets a newer ring from a member and accepts it.
func (w *watcher) poll(ctx context.Context, member int) error {
	if w.have == nil {
		return w.fetch(ctx, member)
	}
	began := time.Now()
	got, err := w.longPoll(ctx, member)
	switch {
	case api.CodeOf(err) == api.CodeVersionGone || api.CodeOf(err) == api.CodeWrongCluster:
		return w.fetch(ctx, member)
	case err != nil:
		return err
	case w.isOtherCluster(got.cluster):
		return errCluster
	case got.status == http.StatusNoContent && time.Since(began) < pollMin && !got.hasNewMembers:
		return errEmpty
	case got.status == http.StatusNoContent:
		return nil
	}
	view, err := w.read(got)
	if err != nil {
		w.client.logger.Info("fetching the full ring", "reason", err)
		return w.fetch(ctx, member)
	}
	return w.accept(ctx, view)
}

func (w *watcher) longPoll(ctx context.Context, member int) (resp, error) {
	version := w.have.Table.Version
	return w.chase.poll(ctx, w.client, member, version, request{
		path: "/v1/ring", accept: pollTypes, query: url.Values{"after": {version.String()}}, cluster: w.have.Table.Cluster,
	})
}

// read decodes a full ring, or applies a delta to the current one.
func (w *watcher) read(got resp) (*ring.View, error) {
	if got.kind != api.TypeRingDelta {
		return got.view()
	}
	var delta api.RingDelta
	if err := json.Unmarshal(got.body, &delta); err != nil {
		return nil, fmt.Errorf("cannot decode the delta: %w", err)
	}
	return w.have.Apply(&delta)
}

// fetch gets the full ring and accepts it.
func (w *watcher) fetch(ctx context.Context, member int) error {
	got, err := w.client.roundTrip(ctx, member, request{
		method: http.MethodGet, path: "/v1/ring", accept: api.TypeRing, timeout: fetchTimeout,
	})
	if err != nil {
		return err
	}
	view, err := got.view()
	if err != nil {
		return err
	}
	return w.accept(ctx, view)
}

// accept calls onView if the ring is newer and of the same cluster.
func (w *watcher) accept(ctx context.Context, view *ring.View) error {
	if w.isOtherCluster(view.Table.Cluster) {
		return errCluster
	}
	if w.have != nil && view.Table.Cluster == w.have.Table.Cluster && view.Table.Version.Compare(w.have.Table.Version) <= 0 {
		return errStale
	}
	if err := w.client.checkFirstCluster(ctx, view.Table.Cluster); err != nil {
		return err
	}
	w.have = view
	w.setCluster()
	w.onView(view)
	return nil
}

// setCluster makes the cluster of the current ring the client's. A cluster without nodes can still become another one, by
// a restore.
func (w *watcher) setCluster() {
	if w.have == nil {
		return
	}
	w.client.members.expectListsOf(w.have.Table.Cluster)
	if !w.have.Table.IsEmpty() {
		w.client.members.setCluster(w.have.Table.Cluster)
	}
}

func (w *watcher) isOtherCluster(cluster api.ClusterID) bool {
	return w.have != nil && cluster != "" && cluster != w.have.Table.Cluster && !w.have.Table.IsEmpty()
}
