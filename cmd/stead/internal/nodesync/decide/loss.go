package decide

// metaJoinedInLoss marks a node that was added while more than half of the others were gone. Such a node gets slots, because the others may
// really have ended. But it must not outweigh them in the next decision, or a second run would stand in for the operator's confirmation.
const metaJoinedInLoss = "stead.joined-in-loss"

// loss is how many of some nodes are gone.
type loss struct{ gone, of int }

func (l loss) isMost() bool { return 2*l.gone > l.of }

func (l *loss) count(isGone bool) {
	l.of++
	if isGone {
		l.gone++
	}
}

// countLoss counts the source's nodes that serve, or are about to serve again. A node that has been drained is no new loss, so servers
// can be replaced one by one.
func (d *decision) countLoss() loss {
	var all, earlier loss
	for _, node := range d.nodes {
		isGone := d.gone[node.ID]
		isExcused := isDrainedByOperator(node) || isGone && (node.Draining || node.Maintenance != nil)
		if !d.owns(node) || isExcused {
			continue
		}
		all.count(isGone)
		if node.Meta[metaJoinedInLoss] == "" {
			earlier.count(isGone)
		}
	}
	if earlier.isMost() {
		return earlier
	}
	return all
}
