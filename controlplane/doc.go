// Package controlplane runs one member of the control plane, as `stead control` does:
//
//	config := controlplane.NewConfig()
//	config.Name, config.DataDir = "c1", "/var/lib/stead/control"
//	member, err := controlplane.Open(config)
//	if err != nil {
//		return err
//	}
//	defer member.Close(ctx)
//
// It connects the parts (identity, Raft, the state machine, the API, DNS, webhooks) and does the leader's work with them. The decisions
// that need no network, such as the replicated state and the plans, are in internal/control at the root of the module.
//
// Where to find what:
//
//   - controlplane.go: how a member starts and stops
//   - parts.go: the parts that it has once
//   - service.go: the parts that it has for each service; serviceset.go starts and stops them
//   - raftstart.go: how it founds or joins the cluster
//   - leadership.go: what happens when it is elected leader
//   - leadertasks.go: the tasks that the leader repeats
//   - ownremoval.go: what happens when it is removed from the cluster
//   - propose.go: how a command gets into the replicated log
package controlplane
