// Package node composes a node from its parts, starts their goroutines and stops them. Package nodesvc is its face for services. The
// sidecar and the key-value store use it directly, because they also need [Hooks] and the parts.
//
//	datadir       the data directory and the identity of its store
//	lifecycle     whether the node still serves
//	knownring     the newest ring
//	nodeslots     the slots, once they are open
//	guard         passes requests, alarms and jobs to the service
//	slotaccess    the service's updates, reads and holds
//	membership    registration, heartbeats and leaving
//	controlclient the other calls to the control plane
//	nodeapi       requests of operators and other nodes
//	storewatch    free space, sizes and damage
package node
