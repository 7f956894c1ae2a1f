package api

import "slices"

// MetaIsolation is the entry of Registration.Meta that a sidecar with --per-key has in a cluster that isolates programs by default. Its
// value names the sidecar's isolation, for operators. The nodes of a cluster from before IsolationLevel never get the entry.
const MetaIsolation = "stead.isolation"

// IsolatesPrograms reports whether the nodes show that their cluster isolates programs by default.
func (l NodeList) IsolatesPrograms() bool {
	return slices.ContainsFunc(l.Nodes, func(node Node) bool { return node.Meta[MetaIsolation] != "" })
}
