package controlclient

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
func (c *Cluster) ChangeLives(ctx context.Context, changes []api.LifeChange) error {
	for some := range slices.Chunk(changes, api.LifeChangesMax) {
		report := api.LifeChanges{LifeChange: some[0], More: some[1:]}
		err := c.Control.ChangeLives(ctx, c.ID, report)
		for failedAt := time.Now(); err != nil && time.Since(failedAt) < livesPatience && pace.Sleep(ctx, livesPause) == nil; {
			err = c.Control.ChangeLives(ctx, c.ID, report)
		}
		if err != nil {
			return api.NewProblem(api.CodeNoLeader, "cannot change the hosts and limits of keys: %v", err)
		}
	}
	return nil
}

// ChangeLife is keyops.Config.ChangeLife. A deletion needs the control plane only if the last beat's response says that the key may have
// hosts or limits.
func (c *Cluster) ChangeLife(ctx context.Context, key []byte, ended, begun api.Life) error {
	isNeeded := begun != "" || c.HasDomains() || c.Restrictions.Names(key)
	if !isNeeded { // the first one may have been added since
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, api.NodeBeatInterval)
		defer cancel()
	}
	err := c.Control.ChangeLife(ctx, c.ID, api.LifeChange{Key: api.EncodeKey(key), Ended: ended, Begun: begun})
	if err == nil || !isNeeded {
		return nil
	}
	return api.NewProblem(api.CodeOutcomeUnknown, "the key's hosts and limits may be as before: %v", err).WithNext("repeat the request")
}
