package history

import (
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Change is an entry of the history: something that changed the cluster, or is to change it.
type Change struct {
	ID          api.ChangeID
	Kind        string
	Node        api.NodeID
	Actor       string
	Time        int64
	Finished    int64 // 0 until it has finished
	First, Last api.Version
	Status      api.ChangeStatus
	Progress    api.Progress
	Lossy       bool
	LeavesState int
	Detail      string
	Words       string `json:",omitempty"` // description, if kind and node are not enough
	Updated     uint64 `json:",omitempty"` // log index of the last update
	// With is the later change that this one was planned together with. Both finish at the same time.
	With api.ChangeID `json:",omitempty"`
	// ReplicasBefore is the number of replicas that slots had before the change, 0 if the change did not set another one.
	ReplicasBefore int `json:",omitempty"`
	// Overtaken is how many slots of a running change a later change took over before they arrived.
	Overtaken int `json:",omitempty"`
	// Key is the encoded key that the change is about. API leaves it out, because only operators may see it.
	Key string `json:",omitempty"`
	// Waiting has the steps of a sync that wait for its plan.
	Waiting []Step `json:",omitempty"`

	WantTable wanttable.Table `json:"-"` // that the plan for this change led to; empty before

	// A change from the ledger has no keys and no wanted replicas.
	isShelved, wasPlanned bool
}

// Cause describes the change in a few words.
func (c *Change) Cause() string {
	if c.Words != "" {
		return c.Words
	}
	if c.Node == "" {
		return c.Kind
	}
	return c.Kind + " " + string(c.Node)
}

// API returns the change as all who may read see it: without keys, and without its wanted replicas.
func (c *Change) API() api.Change { return c.withoutKeys().ForOperators() }

// ForOperators is API with all that a command has reported, which may name keys.
func (c *Change) ForOperators() api.Change {
	shown := api.Change{
		ID: c.ID, Kind: c.Kind, Node: c.Node, Cause: c.Cause(), Actor: c.Actor,
		Time: time.UnixMilli(c.Time).UTC(), First: c.First, Last: c.Last,
		Status: c.Status, Progress: c.Progress, Lossy: c.Lossy, LeavesState: c.LeavesState, Detail: c.Detail,
		Updated: c.Updated,
	}
	if c.Finished != 0 {
		finished := time.UnixMilli(c.Finished).UTC()
		shown.Finished = &finished
	}
	return shown
}

// IsExpiry reports whether the change gives the slots of a node to others because the node is down.
func (c *Change) IsExpiry() bool { return c.Kind == "expire" || c.Kind == "leave" || c.Kind == "out" }

// IsUnfinished reports whether the change is pending, running or held.
func (c *Change) IsUnfinished() bool { return isUnfinished(c.Status) }

func isUnfinished(status api.ChangeStatus) bool {
	return status == api.ChangePending || status == api.ChangeRunning || status == api.ChangeHeld
}

// Planned reports whether there was a plan for the change.
func (c *Change) Planned() bool { return c.WantTable.Replicas > 0 || c.wasPlanned }

// Want returns the wanted replicas of every slot that the change led to, nil if there was no plan for it yet, or if it has left the list.
func (c *Change) Want() [][]api.NodeID { return c.WantTable.IDs() }

// Gives reports whether the plan for the change wanted any slot on a node, as far as the change still knows.
func (c *Change) Gives(node api.NodeID) bool {
	index := slices.Index(c.WantTable.Names, node)
	return index >= 0 && slices.ContainsFunc(c.WantTable.Chunks[:], func(chunk []ring.NodeIndex) bool { return slices.Contains(chunk, ring.NodeIndex(index)) })
}

// EmptiesNode reports whether the change may end only when its node holds no slot.
func (c *Change) EmptiesNode() bool { return c.Kind == "drain" || c.Kind == "evict" }

// Drains reports whether the change, or an edit of its plan, empties a node.
func (c *Change) Drains(id api.NodeID) bool {
	return c.EmptiesNode() && c.Node == id || slices.Contains(strings.Split(c.Words, ", "), "drain "+string(id))
}

// JoinDetail returns the detail of a change with one more part.
func JoinDetail(detail, more string) string {
	if detail == "" {
		return more
	}
	return detail + "; " + more
}

// CancelledBy precedes the actor in the detail of a cancelled change.
const CancelledBy = "cancelled by "
