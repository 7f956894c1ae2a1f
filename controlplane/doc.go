// Package controlplane runs one member of the control plane: it takes a Config and returns a running Member. It connects
// the parts (identity, Raft, the state machine, the API, DNS, webhooks) and does the leader's work with them.
//
// Where to find what:
//
//   - controlplane.go: how a member starts and stops
//   - control.go: the parts that the API uses
//   - raftstart.go: how it founds or joins the cluster
//   - leadership.go: what happens when it is elected leader
//   - leadertasks.go: the tasks that the leader repeats
//   - ownremoval.go: what happens when it is removed from the cluster
//   - propose.go: how a command gets into the replicated log
package controlplane
