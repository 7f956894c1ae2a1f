//go:build chaos

package chaos

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/tests/wait"
)

// mover moves slots at random times: it changes weights, drains and undrains nodes, rebalances the ring, and changes the number
// of replicas between 2 and 3.
type mover struct {
	cluster  *Cluster
	observer *observer
	counts   *counts
	random   *rand.Rand
	drained  api.NodeID // "" if none is
}

// Time between two changes.
const (
	moveMin = 500 * time.Millisecond
	moveMax = 2500 * time.Millisecond
)

const (
	// overlapping is how many changes, on average, follow each other whether or not their slots have moved.
	overlapping = 3
	// restMax is how long the mover then waits for the slots at most. If it goes on before they have moved, the changes pile up, and
	// the moves take the time that the cluster needs to recover from faults.
	restMax = time.Minute
)

// Range of the nodes' weights.
const (
	weightMin = 50
	weightMax = 200
)

func newMover(cluster *Cluster, observer *observer, counts *counts) *mover {
	return &mover{cluster: cluster, observer: observer, counts: counts, random: rand.New(rand.NewPCG(cluster.config.Seed, 2))}
}

// run makes changes until the context ends. Changes that fail because of a fault are not repeated.
func (m *mover) run(ctx context.Context) {
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(ctx, requestTimeout)
		if m.once(within) == nil {
			m.counts.do(func(t *Tally) { t.Asked++ })
		}
		cancel()
		_ = pace.Sleep(ctx, moveMin+time.Duration(m.random.Int64N(int64(moveMax-moveMin))))
		if m.random.IntN(overlapping) == 0 {
			m.rest(ctx)
		}
	}
}

// rest waits until the slots have moved, and then as long again. With much data, moves would otherwise take all of the machine.
func (m *mover) rest(ctx context.Context) {
	began := time.Now()
	wait.Within(restMax, func() bool { return ctx.Err() != nil || m.observer.unsettled() == "" })
	_ = pace.Sleep(ctx, time.Since(began))
}

func (m *mover) once(ctx context.Context) error {
	node := api.NodeID(m.cluster.fleet.Nodes[m.random.IntN(len(m.cluster.fleet.Nodes))])
	if m.cluster.config.BalancesLoad && m.random.IntN(2) == 0 {
		return m.place(ctx, node)
	}
	switch dice := m.random.IntN(10); {
	case dice < 3 && m.drained == "":
		_, err := m.cluster.client.Drain(ctx, node)
		m.drained = node // the drain may have failed; undraining does no harm then
		return err
	case dice < 3:
		_, err := m.cluster.client.Undrain(ctx, m.drained)
		if err == nil {
			m.drained = ""
		}
		return err
	case dice < 4:
		_, err := m.cluster.client.Rebalance(ctx)
		return err
	case dice < 5 && m.cluster.config.Replicas > 1:
		replicas := 2 + m.random.IntN(api.ReplicasMax-1)
		_, err := m.cluster.client.SetCluster(ctx, api.SettingsPatch{Replicas: &replicas})
		return err
	default:
		weight := weightMin + m.random.IntN(weightMax-weightMin)
		_, err := m.cluster.client.PatchNode(ctx, node, api.NodePatch{Weight: &weight})
		return err
	}
}

// undrainAll undrains all nodes.
func (m *mover) undrainAll(ctx context.Context) error {
	for _, name := range m.cluster.fleet.Nodes {
		err := await(ctx, name+" to be undrained", func(ctx context.Context) bool {
			within, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			_, err := m.cluster.client.Undrain(within, api.NodeID(name))
			return err == nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
