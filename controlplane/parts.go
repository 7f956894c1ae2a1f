package controlplane

import (
	"context"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/httpapi"
	"github.com/stead-io/stead/controlplane/internal/webhooks"
	"github.com/stead-io/stead/internal/control/fsm"
)

// parts are those of a member that requests and the leader's tasks use. A new method goes to one of them, or to a new part.
type parts struct {
	local     *localReplica
	proposer  *proposer
	beats     *beats
	members   *memberSet
	roster    *rosterHolder
	addresses *addressPromises
	snapshots *snapshotSaver
	webhooks  *webhooks.Webhooks
}

func (m *Member) apiControl() httpapi.Control {
	return httpapi.Control{
		Replica: m.local, Proposer: m.proposer, Beats: m.beats, Links: m.beats, Roster: m.roster, Members: m.members, Addresses: m.addresses,
		Health: health{name: m.config.Name, local: m.local, snapshots: m.snapshots, webhooks: m.webhooks},
	}
}

// health implements httpapi.Health.
type health struct {
	name      string
	local     *localReplica
	snapshots *snapshotSaver
	webhooks  *webhooks.Webhooks
}

func (h health) Stats(now time.Time) httpapi.MemberStats { return h.local.Stats(now) }
func (h health) Snapshots() api.SnapshotSchedule         { return h.snapshots.Snapshots() }

func (h health) Alarms(now time.Time) []string {
	warnings := h.webhooks.Alarms(now)
	if failure := h.Snapshots().Trouble; failure != "" {
		warnings = append(warnings, fmt.Sprintf("member %s cannot save snapshots: %s", h.name, failure))
	}
	return warnings
}

// leaderView is what the issuer of certificates and the check of owners need of the leader.
type leaderView struct{ parts *parts }

func (v leaderView) State() *fsm.State                 { return v.parts.local.State() }
func (v leaderView) Proxies(now time.Time) []api.Proxy { return v.parts.beats.Proxies(now) }
func (v leaderView) Roster() *api.Roster               { return v.parts.roster.Roster() }

func (v leaderView) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	return v.parts.proposer.Propose(ctx, origin, command)
}
