package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	// nodesWait is how long a restore waits for members and nodes to start, and for nodes to get their slots.
	nodesWait = time.Minute
	// failoverWait is how long it waits for slots of nodes that are down, or have not reported.
	failoverWait = 5 * time.Second
	lookInterval = 250 * time.Millisecond
	// namedMax is how many nodes a message names.
	namedMax = 5
)

// target is the cluster that gets a backup or an archive. It knows what the run waits for there, and whether the run has changed it.
type target struct {
	config Config
	nodes  *slotclient.Client

	expected   []api.SlotNode    // the nodes that a rebuilt cluster had
	generation uint64            // of the rebuilt cluster, or 0
	lost       map[api.Slot]bool // slots whose stores have all been replaced
	isChanged  bool              // the run may have changed the cluster
}

func newTarget(config Config, view *ring.View) *target {
	return &target{config: config, nodes: slotclient.New(config.Nodes, view), lost: make(map[api.Slot]bool)}
}

// obstacle is why a restore cannot begin yet.
type obstacle struct {
	Refusal
	wait time.Duration // how long it may last
}

// awaitRing returns the ring. It waits for the members of a new cluster, which may have been started a moment ago.
func awaitRing(ctx context.Context, config Config, options Options) (*ring.View, error) {
	for begun, said := time.Now(), false; ; said = true {
		view, err := config.Cluster.Ring(ctx)
		isAbsent := errors.Is(err, client.ErrUnreachable) && !errors.Is(err, client.ErrUntrusted) || api.CodeOf(err) == api.CodeNoLeader
		if !isAbsent || !options.NewCluster || time.Since(begun) > nodesWait {
			return view, err
		}
		if !said {
			config.say("waiting for the control plane: %v", err)
		}
		if err := pace.Sleep(ctx, lookInterval); err != nil {
			return nil, err
		}
	}
}

// awaitSlots waits until every slot is served or lost, and then takes the current ring. It says what it waits for.
func (t *target) awaitSlots(ctx context.Context) error { return t.await(ctx, t.look) }

// await waits until look finds no obstacle, or one has lasted too long.
func (t *target) await(ctx context.Context, look func(context.Context) (*obstacle, error)) error {
	said := ""
	for begun := time.Now(); ; {
		found, err := look(ctx)
		switch {
		case err != nil || found == nil:
			return err
		case time.Since(begun) > found.wait:
			return &found.Refusal
		case found.Reason != said && time.Since(begun) > time.Second:
			said = found.Reason
			t.config.say("waiting: %s", said)
		}
		if err := pace.Sleep(ctx, lookInterval); err != nil {
			return err
		}
	}
}

// look returns what is in the way now, or nil.
func (t *target) look(ctx context.Context) (*obstacle, error) {
	feed, err := t.config.Cluster.Slots(ctx)
	if err != nil {
		return nil, err
	}
	view, err := t.config.Cluster.Ring(ctx)
	if err != nil {
		return nil, err
	}
	if min(feed.Version.Generation, view.Table.Version.Generation) < t.generation {
		return &obstacle{Refusal{"a member lags behind", "run the command again"}, nodesWait}, nil
	}
	t.nodes.SetView(view)
	nodes := make(map[api.NodeID]api.SlotNode)
	for _, node := range feed.Nodes {
		nodes[node.ID] = node
	}
	if found := t.missingNodes(nodes, feed.Settings); found != nil {
		return found, nil
	}
	return t.unservedSlots(feed, nodes), nil
}

// missingNodes returns an obstacle if there are too few nodes, or if those of a rebuilt cluster are not back yet.
func (t *target) missingNodes(nodes map[api.NodeID]api.SlotNode, settings api.Settings) *obstacle {
	var missing []api.NodeID
	for _, node := range t.expected {
		if nodes[node.ID].Status != api.NodeUp {
			missing = append(missing, node.ID)
		}
	}
	const next = "start the nodes, and run the command again"
	switch {
	case len(missing) > 0:
		return &obstacle{Refusal{"nodes have not started again: " + names(missing), next}, nodesWait}
	case len(nodes) == 0:
		return &obstacle{Refusal{"the cluster has no nodes; start them now", next}, nodesWait}
	case len(nodes) < settings.WithoutNodes().MinInSync:
		return &obstacle{Refusal{fmt.Sprintf("writes need %d nodes (min-in-sync); start more", settings.MinInSync), next}, nodesWait}
	}
	return nil
}

// unservedSlots finds the lost slots, and returns an obstacle if others are not served.
func (t *target) unservedSlots(feed api.SlotFeed, nodes map[api.NodeID]api.SlotNode) *obstacle {
	counts, down := make(map[api.SlotHealth]int), []api.NodeID{}
	clear(t.lost)
	for _, slot := range feed.Slots {
		health := slot.Health(func(r api.Replica) bool { return nodes[r.Node].IsUp(r) })
		if health == api.SlotStranded {
			awaited := slot.WithoutReplaced(func(id api.NodeID) api.StoreID { return nodes[id].Store }).ISR
			if len(awaited) == 0 && nodes[slot.Primary].Status != api.NodeDown {
				t.lost[slot.Slot] = true
				continue
			}
			if len(awaited) == 0 {
				awaited = []api.Replica{slot.PrimaryReplica()}
			}
			for _, replica := range awaited {
				down = append(down, replica.Node)
			}
		}
		counts[health]++
	}
	switch {
	case counts[api.SlotRecovering] > 0:
		return awaitedReports(counts[api.SlotRecovering], feed.Nodes)
	case counts[api.SlotStranded] > 0:
		reason := fmt.Sprintf("%d slots are not served: they wait for %s", counts[api.SlotStranded], names(down))
		return &obstacle{Refusal{reason, giveUp(down)}, failoverWait}
	case counts[api.SlotUnassigned] > 0:
		return &obstacle{Refusal{"slots have no node yet", "see why: stead doctor"}, nodesWait}
	}
	return nil
}

// awaitedReports returns the obstacle of slots that recover after a restore of the control plane.
func awaitedReports(slots int, nodes []api.SlotNode) *obstacle {
	var down []api.NodeID
	for _, node := range nodes {
		if node.Status == api.NodeDown {
			down = append(down, node.ID)
		}
	}
	reason := fmt.Sprintf("%d slots wait for the reports of nodes", slots)
	if len(down) == 0 {
		return &obstacle{Refusal{reason, "stead doctor names them; for each one that is lost: stead nodes remove ID --force"}, failoverWait}
	}
	return &obstacle{Refusal{reason + ", and these are down: " + names(down), giveUp(down)}, failoverWait}
}

// giveUp says what to do about nodes that slots wait for.
func giveUp(nodes []api.NodeID) string {
	return fmt.Sprintf("start these nodes; for each one that is lost: stead nodes remove %s --force; then run this command again", slices.Min(nodes))
}

// names lists nodes, each once.
func names(ids []api.NodeID) string {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	var words []string
	for _, id := range ids[:min(len(ids), namedMax)] {
		words = append(words, string(id))
	}
	if more := len(ids) - len(words); more > 0 {
		words = append(words, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(words, ", ")
}

// recreateLost makes the lost slots begin empty, so that they can be restored.
func (t *target) recreateLost(ctx context.Context) error {
	if len(t.lost) == 0 {
		return nil
	}
	t.config.say("%d slots have lost all copies; they are forced to their new stores", len(t.lost))
	_, err := t.config.Cluster.RecreateSlots(ctx)
	t.isChanged = true
	return err
}
