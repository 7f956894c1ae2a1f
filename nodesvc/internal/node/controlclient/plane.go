// Package controlclient has the calls that a node makes to the control plane. [Plane] names them, and [Cluster] makes those about keys,
// releases and other processes. A real node uses a *client.Client. A test implements [Basic], and [Complete] adds the rest.
package controlclient

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Basic has the calls without which no node works. Tests of services implement it, so it gets no further methods.
type Basic interface {
	Register(context.Context, api.Registration) (api.RegisterResponse, error)
	Beat(context.Context, api.NodeID, api.Beat) (api.BeatResponse, error)
	// Report sends the ring that the node acted on before the control plane's state was restored; nil means none.
	Report(ctx context.Context, id api.NodeID, session api.SessionID, view *ring.View) error
	Node(context.Context, api.NodeID) (api.Node, error)
	Drain(context.Context, api.NodeID) (api.ChangeResponse, error)
	Remove(ctx context.Context, id api.NodeID, force bool) (api.ChangeResponse, error)
	// Watch calls onView with every ring newer than have until ctx ends.
	Watch(ctx context.Context, have *ring.View, onView func(*ring.View)) error
	// ReportSlots sends the slot configurations that the node had adopted before the control plane's state was
	// restored.
	ReportSlots(context.Context, api.NodeID, api.SlotReport) error
	// WatchSlots calls onFeed with the configurations of all slots, then with each change, until ctx ends.
	WatchSlots(ctx context.Context, onFeed func(api.SlotFeed)) error
	// ProposeSlots proposes the next configurations of slots.
	ProposeSlots(context.Context, api.SlotProposals) (api.ProposalResults, error)
}

// Plane has all calls of a node. The methods of client.Client document them.
type Plane interface {
	Basic

	Addresses() []string
	Cluster(context.Context) (api.Cluster, error)
	Nodes(context.Context) (api.NodeList, error)
	Slots(context.Context) (api.SlotFeed, error)
	Proxies(context.Context) (api.ProxyList, error)

	NodeRestrictions(context.Context, api.NodeID) (api.Restrictions, error)
	ReportSuspects(context.Context, api.NodeID, api.SuspectReport) (api.ChangeResponse, error)
	ReportRelease(context.Context, api.NodeID, api.ReleaseReport) error
	ChangeLife(context.Context, api.NodeID, api.LifeChange) error
	ChangeLives(context.Context, api.NodeID, api.LifeChanges) error
	ReportErasures(context.Context, api.NodeID, api.ErasureReport) (api.ErasureTasks, error)
	ErasedKeys(context.Context, *api.Slot) (api.ErasedKeys, error)

	BeginArchiveTerm(ctx context.Context, id api.NodeID, archive string) (api.ArchiveTerm, error)
	CommitArchive(context.Context, api.NodeID, api.ArchiveCommit) error
	ArchiveSnapshot(context.Context, api.NodeID) ([]byte, error)
}

// Complete returns control if it is a Plane. Otherwise the result lists nothing, keeps nothing of keys, and refuses the other calls.
func Complete(control Basic) Plane {
	if plane, isComplete := control.(Plane); isComplete {
		return plane
	}
	return empty{control}
}
