package api

// DefaultOnDown returns what holds for a node whose registration does not say what happens to its slots.
func (s Settings) DefaultOnDown() OnDown {
	if s.Cache {
		return OnDownReset
	}
	return OnDownWait
}

// IsPurge reports whether requests with a method go to all nodes in a cluster of caches.
func IsPurge(method string) bool { return method == "PURGE" || method == "BAN" }

// PurgeResult is a proxy's response to a PURGE or BAN that has succeeded, in a cluster of caches.
type PurgeResult struct {
	Nodes map[NodeID]int `json:"nodes"` // that have taken the request, with the status of their responses
	Down  []NodeID       `json:"down"`  // nodes that have missed it
}
