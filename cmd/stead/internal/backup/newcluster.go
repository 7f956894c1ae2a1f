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
	saved, err := r.dir.snapshot(r.manifest, r.Options.Snapshot)
	if err != nil {
		return err
	}
	feed, err := r.Cluster.Slots(ctx)
	if err != nil {
		return err
	}
	if err := r.checkNewCluster(ctx, feed, saved.settings); err != nil {
		return err
	}
	return r.takeSettings(ctx, feed, saved, "the backup")
}

// takeSettings gives the cluster the settings and the history in a snapshot. Its nodes start again.
func (r *restoreRun) takeSettings(ctx context.Context, feed api.SlotFeed, saved snapshot, origin string) error {
	r.isChanged = true
	changed, err := r.Cluster.Rebuild(ctx, bytes.NewReader(saved.content), int64(len(saved.content)))
	if status := slotclient.StatusOf(err); status >= 400 && status < 500 {
		r.isChanged = false
	}
	if err != nil {
		return err
	}
	r.say("the cluster has the settings and the history of %s (change %d)", origin, changed.Change)
	if was, is := feed.Settings.SlotBits, saved.settings.SlotBits; was != is {
		r.say("it now has %d slots instead of %d", 1<<is, 1<<was)
	}
	r.expected, r.generation = feed.Nodes, changed.Version.Generation
	return nil
}

// checkNewCluster returns an error unless all nodes are empty, and can take the backup.
func (r *restoreRun) checkNewCluster(ctx context.Context, feed api.SlotFeed, next api.Settings) error {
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
		if err := r.checkUnwritten(ctx, node); err != nil {
			return err
		}
		if err := r.checkSample(ctx, node); err != nil {
			return err
		}
	}
	if feed.Settings.State == api.StateHooks {
		if err := r.checkExports(ctx, feed); err != nil {
			return err
		}
	}
	return r.checkSpace(ctx, next.ReplicasFor(len(feed.Nodes)))
}

// holdings returns the slots that a node holds.
func (r *restoreRun) holdings(ctx context.Context, node ring.Node) (slots []ownership.Holding, err error) {
	response, err := r.nodes.Open(ctx, node, slotclient.Request{Method: http.MethodGet, Target: "/.stead/slots", Unsupported: unsupported})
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
func (r *restoreRun) checkUnwritten(ctx context.Context, node ring.Node) error {
	slots, err := r.holdings(ctx, node)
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
func (r *restoreRun) checkExports(ctx context.Context, feed api.SlotFeed) error {
	var held []api.Slot
	for _, config := range feed.Slots {
		if config.Primary != "" {
			held = append(held, config.Slot)
		}
	}
	return r.forEachSlot(ctx, held, func(ctx context.Context, slot api.Slot) error {
		return r.nodes.Retry(ctx, slot, func(node ring.Node) error {
			_, state, err := r.openState(ctx, node, slot)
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
