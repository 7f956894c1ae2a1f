package membership

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
)

// IsRegistered reports whether the control plane has accepted the node since it was opened.
func (m *Membership) IsRegistered() bool { return m.Current.Load() != nil }

// Level returns the cluster's level, as far as the node knows it. It is 0 until the node has registered.
func (m *Membership) Level() int { return int(m.level.Load()) }

// HasDomains returns api.BeatResponse.Domains of the last heartbeat.
func (m *Membership) HasDomains() bool { return m.hasDomains.Load() }

// SaveWaits returns what the leader has last said about programs that save late.
func (m *Membership) SaveWaits() api.SaveWaits {
	waits, _ := m.saveWaits.Load().(api.SaveWaits)
	return waits
}

// ShortDisks returns the disks that are short of room, as of the last heartbeat: see api.BeatResponse.ShortDisks. The caller must not
// change the list.
func (m *Membership) ShortDisks() []api.ShortDisk {
	if short := m.shortDisks.Load(); short != nil {
		return short.Nodes
	}
	return nil
}

// restrictionsWait is how long a node waits for a revision of the restrictions that the leader has named.
const restrictionsWait = 5 * time.Second

// AwaitRestrictions returns nil when the node has the limits and suspensions of a revision, or later ones. If it lacks them, it sends a
// heartbeat at once. Errors are *api.Problem.
func (m *Membership) AwaitRestrictions(ctx context.Context, revision uint64) error {
	ctx, cancel := context.WithTimeout(ctx, restrictionsWait)
	defer cancel()
	for {
		changed := m.Limits.Restrictions.Changed()
		if *m.Limits.Restrictions.Revision() >= revision {
			return nil
		}
		m.Wake()
		select {
		case <-changed:
		case <-ctx.Done():
			return api.NewProblem(api.CodeNotConfirmed, "the node has not got the latest limits from the control plane")
		}
	}
}
