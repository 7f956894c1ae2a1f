package nodesvc

import (
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// livesPatience is how long a node repeats a report of lives. That is enough for an election.
	livesPatience = 10 * time.Second
	livesPause    = 250 * time.Millisecond
)

// ChangeLives tells the control plane which lives of keys a restore ends or begins. It returns when the proxies route by the result. It
// is for a sidecar with a program for each key.
func (n *Node) ChangeLives(ctx context.Context, changes []api.LifeChange) error {
	for some := range slices.Chunk(changes, api.LifeChangesMax) {
		report := api.LifeChanges{LifeChange: some[0], More: some[1:]}
		err := n.control.ChangeLives(ctx, n.config.ID, report)
		for failedAt := time.Now(); err != nil && time.Since(failedAt) < livesPatience && pace.Sleep(ctx, livesPause) == nil; {
			err = n.control.ChangeLives(ctx, n.config.ID, report)
		}
		if err != nil {
			return api.NewProblem(api.CodeNoLeader, "cannot change the hosts and limits of keys: %v", err)
		}
	}
	return nil
}
