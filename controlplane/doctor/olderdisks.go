package doctor

import "github.com/stead-io/stead/api"

// checkOlderDisks: no node has recently returned with less than it had. checkAlarms reports the slots that wait because of that.
func checkOlderDisks(f *Facts, r *report) {
	named := map[api.NodeID]bool{}
	for _, change := range f.Changes {
		if change.Kind == api.ChangeOlderDisk && f.Cluster.Time.Sub(change.Time) < historySpan && !named[change.Node] {
			named[change.Node] = true
			r.warn("stead slots shows whether all slots are served; unless you restored the disk, find out why it has lost writes",
				"node %s has returned with an older disk (change %d): %s", change.Node, change.ID, change.Detail)
		}
	}
	switch {
	case f.Cluster.Settings.State != api.StateManaged:
		r.ok("not known: this needs state managed")
	case f.Cluster.Level < api.OlderDisksLevel:
		r.ok("not known: this needs level %d", api.OlderDisksLevel)
	default:
		r.ok("no node has returned with an older disk in the last 24 hours")
	}
}
