// Package ringstate owns the ring in the replicated state: the registered nodes, the configuration and the wanted replicas of each slot,
// and the pins. It has the commands that change them, from a registration to a failover.
//
// Nodes, Slots and Placement are the data; only this package can change them. A View answers what needs several of them, and an Admission
// whether a node may register. A Txn applies one command, and writes what it does into the history.
//
// The package owns neither liveness (it receives status transitions, not heartbeats) nor planning. It knows tenants only by the interface
// Tenants. It is pure. View.Check lists its invariants.
package ringstate
