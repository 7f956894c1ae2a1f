package fsm

import (
	"errors"

	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// state returns the state that a snapshot contains, after checking its invariants.
func (doc *snapshotDocument) state() (*State, error) {
	state := &State{
		Cluster: doc.Cluster, Generation: doc.Generation, Number: doc.Number, Index: doc.Index, Level: doc.Level, Clock: doc.Clock,
		Settings: doc.Settings, Members: doc.Members, RequestedMembers: doc.RequestedMembers, deliveries: doc.Deliveries,
		Placement: doc.Placement, Archives: doc.Archives, Founded: doc.Founded, Routes: doc.Routes, removedServices: doc.RemovedServices,
		tenants: tenants.Parts{
			Suspects: doc.Keys, Limits: doc.Limits, HasKeyRecords: doc.HasKeyRecords, Erasures: doc.Erasures, Jobs: doc.Jobs, Domains: doc.Domains,
			Programs: doc.Programs, EndedLives: doc.EndedLives, Tokens: doc.Tokens, KeyCreations: doc.KeyCreations, Owners: doc.Owners,
		},
	}
	state.Archives.Rebuild = doc.Rebuild
	for _, result := range doc.Results {
		if result == nil {
			return nil, errors.New("a stored result is null")
		}
		state.results.List = state.results.Append(result)
	}
	wants, err := doc.wants()
	if err != nil {
		return nil, err
	}
	state.Nodes, state.Slots, err = ringstate.Snapshot{
		NodeSpan: doc.NodeSpan, Nodes: doc.Nodes, Removed: doc.Removed, Kind: doc.Kind, Slots: doc.Slots, Want: doc.Want,
		SlotsIndex: doc.SlotsIndex, PlanIndex: doc.PlanIndex,
	}.Tables(&state.Info, wants)
	if err != nil {
		return nil, err
	}
	state.history, err = history.Snapshot{
		LastChange: doc.LastChange, Incidental: doc.Incidental, Pending: doc.Pending, Forgotten: doc.Forgotten,
		Changes: doc.Changes, Versions: doc.Versions, Ledger: doc.Ledger,
	}.State(&state.Info, doc.NodeSpan, wants)
	if err != nil {
		return nil, err
	}
	return state, state.Check()
}

// wants checks the settings, and returns the decoder of the wanted replicas. A cluster that was not founded yet has neither.
func (doc *snapshotDocument) wants() (*wanttable.Decoder, error) {
	if doc.Cluster == "" {
		return nil, nil
	}
	if problem := doc.Settings.Validate(); problem != nil {
		return nil, problem
	}
	return wanttable.NewDecoder(doc.Chunks, 1<<doc.Settings.SlotBits, doc.Settings.Replicas)
}
