package httpapi

import (
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/controlplane/fsm"
)

// recordData answers POST /v1/ring/changes.
func (s *Server) recordData(w http.ResponseWriter, r *http.Request) error {
	var asked api.DataChange
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	if problem := asked.Validate(); problem != nil {
		return problem
	}
	return s.proposeAndRespond(w, r, fsm.RecordData{DataChange: asked})
}

// recreateSlots answers POST /v1/slots/recreate.
func (s *Server) recreateSlots(w http.ResponseWriter, r *http.Request) error {
	return s.changeRing(w, r, fsm.RecreateLost{}, nil)
}

// rebuild answers PUT /v1/snapshot?force=new-cluster.
func (s *Server) rebuild(w http.ResponseWriter, r *http.Request, from *fsm.State) error {
	packed, err := fsm.NewRestore(from, false)
	if err != nil {
		return err
	}
	return s.proposeAndRespond(w, r, fsm.Rebuild{Snapshot: packed.Snapshot})
}

// proposeAndRespond is changeRing for commands that lead to no plan.
func (s *Server) proposeAndRespond(w http.ResponseWriter, r *http.Request, command fsm.Command) error {
	result, err := s.propose(w, r, command)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Change: result.Change, Version: result.Version})
}

// strandedAlarms says which slots wait for nodes that are down, and how many are lost. It names no node that has another store:
// to start that one does not help.
func strandedAlarms(state *fsm.State) (list []string) {
	if !state.HandsOver() {
		return nil
	}
	waiting, lost, by := 0, 0, api.StrandedSlots{}
	for i := range state.SlotCount() {
		switch slot := ring.Slot(i); {
		case state.SlotHealth(slot, 0) != api.SlotStranded || state.Slot(slot).Undecided() != "":
		case state.IsLost(slot):
			lost++
		default:
			waiting++
			by.Add(state.SlotConfig(slot).WithoutReplaced(func(id api.NodeID) api.StoreID { return state.Node(id).Registration.StoreID }))
		}
	}
	if waiting > 0 {
		list = append(list, fmt.Sprintf("slots whose state is only on nodes that are down: %d (%s); start those nodes, "+
			"or accept the loss of a slot with `stead slots force`", waiting, by))
	}
	if lost > 0 {
		list = append(list, fmt.Sprintf("slots whose state was only in data directories that were replaced: %d; %s", lost, api.LostSlotsAdvice))
	}
	return list
}
