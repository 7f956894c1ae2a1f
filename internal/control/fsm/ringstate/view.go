package ringstate

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// View reads the ring of one state.
type View struct {
	Nodes     *Nodes
	Slots     *Slots
	Placement *Placement

	info    *clusterinfo.Info
	history history.View
}

// NewView returns the view of a ring, which belongs to the state with that head and that history.
func NewView(info *clusterinfo.Info, changes history.View, nodes *Nodes, slots *Slots, placement *Placement) View {
	return View{Nodes: nodes, Slots: slots, Placement: placement, info: info, history: changes}
}

// Table returns the ring table of the present version.
func (v View) Table() *ring.Table {
	table := ring.NewTable(v.info.Cluster, ring.Bits(v.info.Settings.SlotBits), v.info.Settings.Replicas)
	table.Version = v.info.Version()
	table.Previous = v.info.Number - min(1, v.info.Number)
	table.Nodes = make([]ring.Node, len(v.Nodes.byIndex))
	for i, node := range v.Nodes.byIndex {
		table.Nodes[i] = v.ringNode(node)
	}
	for number, slot := range v.Slots.each() {
		table.Epochs[number] = slot.Epoch
		slot.putReplicas(table.ReplicasOf(number))
	}
	return table
}

// needsHandovers is the problem with a command for managed clusters in a cluster with another state.
func needsHandovers(is api.Settings) *api.Problem {
	return api.NewProblem(api.CodeConflict, "this command needs state managed or hooks; the cluster has state %s, where slots move at once", is.State)
}
