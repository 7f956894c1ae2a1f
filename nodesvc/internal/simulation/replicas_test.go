package simulation

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/planner"
)

// changeReplicas changes the number of replicas, and later returns to that of the scenario: by another change, or by cancelling
// the first one if it is still running.
func (n *nemesis) changeReplicas() {
	least := 1
	if n.scenario.Memory {
		least = 2 // with one replica in memory, no node could be stopped
	}
	replicas := least + n.random.IntN(api.ReplicasMax+1-least)
	if !n.setReplicas(replicas) {
		return
	}
	n.checker.count(func(c *counts) { c.Resizes++ })
	n.wait(4 * time.Second)
	n.cancelResize()
	if !n.setReplicas(n.scenario.Replicas) {
		n.checker.violation("cannot return from %d to %d replicas", replicas, n.scenario.Replicas)
	}
}

// setReplicas plans and applies another number of replicas. It tries again if there is no leader, or if the cluster changes
// between the plan and its application.
func (c *cluster) setReplicas(replicas int) bool {
	return until(30*time.Second, func() bool {
		state := c.controlPlane.newest()
		if state.Settings.Replicas == replicas {
			return true
		}
		made, problem := planner.Propose(state, api.PlanRequest{Replicas: replicas}, nil)
		return problem == nil && c.proposeAsOperator(made.Command) == nil
	})
}

// cancelResize cancels the last change of the number of replicas if it is running.
func (c *cluster) cancelResize() {
	state := c.controlPlane.newest()
	changes, _ := state.History().Changes(0, int(state.History().NewestChange()))
	for _, change := range changes {
		if change.ReplicasBefore == 0 || change.Status != api.ChangeRunning {
			continue
		}
		if made, problem := planner.CancelResize(state, change, nil); problem == nil && c.proposeAsOperator(made.Command) == nil {
			c.checker.count(func(c *counts) { c.Cancelled++ })
		}
		return
	}
}
