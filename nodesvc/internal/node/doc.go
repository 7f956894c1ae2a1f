// Package node composes a node from its parts, starts their goroutines and stops them. Package nodesvc is its face for services. The
// sidecar and the key-value store use it directly, because they also need [Hooks] and the parts.
//
//	datadir       the data directory and the identity of its store
//	lifecycle     whether the node still serves
//	knownring     the newest ring
//	nodeslots     the slots, once they are open, and their background check
//	guard         passes requests, alarms and jobs to the service
//	slotaccess    the service's updates, reads and holds
//	membership    registration, heartbeats and leaving
//	controlclient the other calls to the control plane
//	nodeapi       requests of operators and other nodes
//
// # What the node does for a service
//
// A service implements a few methods for a slot's state. The node decides when a record is committed, and how slots move.
//
//   - Records are replicated, not requests. Otherwise every replica would decide again, with its own clock.
//   - A key stays locked until its record is applied, also if the request ends earlier. Otherwise the next request could see state that is
//     about to change.
//   - A 421 with an epoch means that the request had no effect, because proxies repeat it. Once a request has appended a record, a move
//     gives outcome_unknown.
//   - A node hands its slots over before it announces that it leaves. Otherwise late requests would find no new primary.
//   - Without TLS, headers protect /.stead/. The node rejects Stead-Key, which proxies add. It gives or takes state only with Stead-Actor,
//     which proxies remove.
//   - A backup has each slot as of another moment. One moment for all slots would need a pause of all writes.
package node
