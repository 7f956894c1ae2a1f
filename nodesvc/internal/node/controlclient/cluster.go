package controlclient

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// Cluster tells the control plane about keys and releases, and asks it about other processes. Registration and heartbeats belong to
// package membership.
type Cluster struct {
	ID           api.NodeID
	Control      Plane
	Slots        *nodeslots.Slots
	Life         *lifecycle.Lifecycle
	Restrictions *limits.Restrictions
	DrainWait    time.Duration // see nodesvc.Config

	IsRegistered func() bool
	HasDomains   func() bool // see api.BeatResponse.Domains
}

// ReportRelease sends the control plane a sidecar's report. Errors are *api.Problem.
func (c *Cluster) ReportRelease(ctx context.Context, report api.ReleaseReport) error {
	if !c.IsRegistered() {
		return endpoint.NotRegistered()
	}
	err := c.Control.ReportRelease(ctx, c.ID, report)
	if err != nil && api.CodeOf(err) == "" {
		return api.NewProblem(api.CodeNoLeader, "%v", err)
	}
	return err
}

// ReportSuspects tells the control plane which keys were in progress when the service failed. It returns when the other nodes know
// them: call it before Leave.
func (c *Cluster) ReportSuspects(ctx context.Context, report api.SuspectReport) error {
	if !c.IsRegistered() {
		return endpoint.NotRegistered()
	}
	_, err := c.Control.ReportSuspects(ctx, c.ID, report)
	return err
}

// Proxies asks the control plane for the cluster's proxies.
func (c *Cluster) Proxies(ctx context.Context) ([]api.Proxy, error) {
	list, err := c.Control.Proxies(ctx)
	return list.Proxies, err
}
