package api

import "strings"

// DefaultOnDown returns what holds for a node whose registration does not say what happens to its slots.
func (s Settings) DefaultOnDown() OnDown {
	if s.Cache {
		return OnDownReset
	}
	return OnDownWait
}

// IsPurge reports whether requests with a method go to all nodes in a cluster of caches.
func IsPurge(method string) bool {
	return strings.HasPrefix(method, "PURGE") || strings.HasSuffix(method, "PURGE") || method == "BAN"
}

// PurgeResult is a proxy's response to a purge that has succeeded, in a cluster of caches.
//
// Once one cache has taken a purge, the proxy sends it to all others that are not down, including drained ones. The purge succeeds only if
// each of them has responded with 2xx, 404 or 412 within the proxy's deadline. If the first cache refuses it, the client gets that cache's
// response. Otherwise a 502 names the caches that have missed it, or the proxies that could still use what these have stored.
//
// Only a purge reaches all copies of a URL: a POST goes to one cache. As with a single cache, a fetch that runs during the purge can
// still store the old content.
type PurgeResult struct {
	Nodes map[NodeID]int `json:"nodes"` // that have taken the request, with the status of their responses
	Down  []NodeID       `json:"down"`  // nodes that have missed it
}

// PassedCaches is the body of POST /v1/proxies/{id}/purges.
type PassedCaches struct {
	Version Version  `json:"version,omitzero"` // of the proxy's ring
	Nodes   []NodeID `json:"nodes,omitempty"`  // that a purge has not reached
}

// PassedCachesResponse confirms that those caches have an epoch with which they have stored nothing yet.
type PassedCachesResponse struct {
	// Awaited are the proxies that may still send an older epoch to any cache, including the one that asks. The purge must not succeed until there is none.
	Awaited []ProxyID `json:"awaited"`
}
