package decide

import (
	"cmp"
	"time"
)

// loss is how many of the serving nodes are missing without a replacement.
type loss struct{ gone, of int }

func (l loss) isMost() bool { return 2*l.gone > l.of }

// countLoss counts the source's nodes that serve, or are about to serve again. A node that has been drained is no new loss, and neither is
// one whose end the source has reported. Each server that is new since the first of them went missing replaces one.
func (d *decision) countLoss(servers []Server) (lost loss) {
	first := d.now
	for _, node := range d.nodes {
		if d.fates[node.ID] == Missing && !node.Draining && node.Maintenance == nil {
			lost.gone++
			first = earlier(first, cmp.Or(node.UnlistedSince, first))
		}
	}
	lost.of = lost.gone
	replacements := 0
	for _, server := range servers {
		node, exists := d.nodes[server.ID]
		switch {
		case !exists || d.owns(node) && !node.Registered.Before(first):
			replacements++
		case d.owns(node) && !isDrainedByOperator(node):
			lost.of++
		}
	}
	for _, node := range d.nodes {
		isOpen := d.fates[node.ID] == Doubtful || d.owns(node) && d.isOmitted[node.ID]
		if isOpen && !node.Draining {
			lost.of++
		}
	}
	lost.gone -= min(lost.gone, replacements)
	return lost
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
