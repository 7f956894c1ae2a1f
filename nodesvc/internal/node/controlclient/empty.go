package controlclient

import (
	"context"

	"github.com/stead-io/stead/api"
)

var errBasic = api.NewProblem(api.CodeUnsupported, "the control plane of a test cannot do this")

// empty is the control plane of a test with the methods that it lacks.
type empty struct{ Basic }

func (empty) Addresses() []string { return nil }

func (empty) Cluster(context.Context) (api.Cluster, error) { return api.Cluster{}, nil }

func (empty) Nodes(context.Context) (api.NodeList, error) { return api.NodeList{}, nil }

func (empty) Slots(context.Context) (api.SlotFeed, error) { return api.SlotFeed{}, nil }

func (empty) Proxies(context.Context) (api.ProxyList, error) { return api.ProxyList{}, errBasic }

func (empty) NodeRestrictions(context.Context, api.NodeID) (api.Restrictions, error) {
	return api.Restrictions{}, nil
}

func (empty) ReportSuspects(context.Context, api.NodeID, api.SuspectReport) (api.ChangeResponse, error) {
	return api.ChangeResponse{}, errBasic
}

func (empty) ReportRelease(context.Context, api.NodeID, api.ReleaseReport) error { return errBasic }

func (empty) ChangeLife(context.Context, api.NodeID, api.LifeChange) error { return nil }

func (empty) ChangeLives(context.Context, api.NodeID, api.LifeChanges) error { return nil }

func (empty) ReportErasures(context.Context, api.NodeID, api.ErasureReport) (api.ErasureTasks, error) {
	return api.ErasureTasks{}, nil
}

func (empty) ErasedKeys(context.Context, *api.Slot) (api.ErasedKeys, error) {
	return api.ErasedKeys{}, nil
}

func (empty) BeginArchiveTerm(context.Context, api.NodeID, string) (api.ArchiveTerm, error) {
	return api.ArchiveTerm{}, errBasic
}

func (empty) CommitArchive(context.Context, api.NodeID, api.ArchiveCommit) error { return errBasic }

func (empty) ArchiveSnapshot(context.Context, api.NodeID) ([]byte, error) { return nil, errBasic }
