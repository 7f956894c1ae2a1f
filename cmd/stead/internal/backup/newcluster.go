package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// slotListSizeMax limits a node's list of its slots, in bytes.
const slotListSizeMax = 32 << 20

// startAgain is the advice for a cluster that cannot become the successor of a lost one.
const startAgain = "check --control; if this is the right cluster, stop it, start the members with empty directories, " +
	"run this command with --replace, and start empty nodes when it waits for them"

// rebuild makes the cluster the successor of the backup's, if all of its nodes are empty.
func (r *restoreRun) rebuild(ctx context.Context) error {
	saved, err := r.dir.snapshot(r.manifest, r.options.Snapshot)
	if err != nil {
		return err
	}
	feed, err := r.config.Cluster.Slots(ctx)
	if err != nil {
		return err
	}
	if err := r.target.checkNewCluster(ctx, feed, saved.settings, r.checkSample); err != nil {
		return err
	}
	if err := r.checkSpace(ctx, saved.settings.WithoutNodes().ReplicasFor(len(feed.Nodes))); err != nil {
		return err
	}
	return r.target.takeSettings(ctx, feed, saved, "the backup")
}

// takeSettings gives the cluster the settings and the history in a snapshot. Its nodes start again.
func (t *target) takeSettings(ctx context.Context, feed api.SlotFeed, saved snapshot, origin string) error {
	t.isChanged = true
	changed, err := t.config.Cluster.Rebuild(ctx, bytes.NewReader(saved.content), int64(len(saved.content)))
	if status := slotclient.StatusOf(err); status >= 400 && status < 500 {
		t.isChanged = false
	}
	if err != nil {
		return err
	}
	t.config.say("the cluster has the settings and the history of %s (change %d)", origin, changed.Change)
	if was, is := feed.Settings.SlotBits, saved.settings.SlotBits; was != is {
		t.config.say("it now has %d slots instead of %d", 1<<is, 1<<was)
	}
	t.expected, t.generation = feed.Nodes, changed.Version.Generation
	return nil
}

// checkNewCluster returns an error unless all nodes are empty. It also calls checkNode for each, unless that is nil.
func (t *target) checkNewCluster(ctx context.Context, feed api.SlotFeed, next api.Settings, checkNode func(context.Context, ring.Node) error) error {
	next = next.WithoutNodes()
	if count := len(feed.Nodes); count > 0 && count < next.MinInSync {
		return &Refusal{fmt.Sprintf("writes need %d nodes (min-in-sync), and the cluster has %d", next.MinInSync, count), "start more nodes"}
	}
	for _, listed := range feed.Nodes {
		if listed.Status == api.NodeDown {
			return &Refusal{
				fmt.Sprintf("node %s is down, and may have data", listed.ID),
				fmt.Sprintf("start it, or give up its data: stead nodes remove %s --force", listed.ID),
			}
		}
		node := ring.Node{ID: listed.ID, Address: listed.Address}
		err := t.checkUnwritten(ctx, node)
		if err == nil && checkNode != nil {
			err = checkNode(ctx, node)
		}
		if err != nil {
			return err
		}
	}
	if feed.Settings.State == api.StateHooks {
		return t.checkExports(ctx, feed)
	}
	return nil
}

// holdings returns the slots that a node holds.
func (t *target) holdings(ctx context.Context, node ring.Node) (slots []ownership.Holding, err error) {
	response, err := t.nodes.Open(ctx, node, slotclient.Request{Method: http.MethodGet, Target: "/.stead/slots", Unsupported: unsupported})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(io.LimitReader(response.Body, slotListSizeMax)).Decode(&slots); err != nil {
		return nil, fmt.Errorf("cannot read the response of node %s: %w", node.ID, err)
	}
	return slots, nil
}

// checkUnwritten returns an error if a slot on a node has had a write.
func (t *target) checkUnwritten(ctx context.Context, node ring.Node) error {
	slots, err := t.holdings(ctx, node)
	if err != nil {
		return err
	}
	for _, held := range slots {
		if held.Last > 0 {
			return &Refusal{fmt.Sprintf("the cluster is not empty: node %s has data in slot %d", node.ID, held.Slot), startAgain}
		}
	}
	return nil
}

// checkSample has a node check one state, which shows whether it runs the right service. Every ring has slot 0.
func (r *restoreRun) checkSample(ctx context.Context, node ring.Node) error {
	for _, state := range r.manifest.Slots {
		if state.Seq > 0 {
			return r.checkAt(ctx, node, state, 0)
		}
	}
	return nil
}

// checkExports returns an error if a service with hooks has data. Such a service writes without records.
func (t *target) checkExports(ctx context.Context, feed api.SlotFeed) error {
	var held []api.Slot
	for _, config := range feed.Slots {
		if config.Primary != "" {
			held = append(held, config.Slot)
		}
	}
	return t.config.forEachSlot(ctx, held, func(ctx context.Context, slot api.Slot) error {
		return t.nodes.Retry(ctx, slot, func(node ring.Node) error {
			_, state, err := openState(ctx, t.nodes, node, slot)
			if err != nil {
				return err
			}
			defer state.Close()
			size, err := io.Copy(io.Discard, io.LimitReader(state, 1))
			if size > 0 {
				return &Refusal{fmt.Sprintf("the cluster is not empty: node %s exports a state", node.ID), startAgain}
			}
			return err
		})
	})
}
