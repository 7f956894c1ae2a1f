package api

import "time"

// MaintenanceMax is the longest maintenance of a node.
const MaintenanceMax = 24 * time.Hour

// PlanNodesMax is the maximum number of nodes in a [PlanRequest].
const PlanNodesMax = 1000

// MaintenanceRequest is the body of POST /v1/nodes/{id}/maintenance.
type MaintenanceRequest struct {
	For *Duration `json:"for"` // from now on; 0s ends the maintenance
}

// ValidateMaintenance returns a problem if the duration is negative or longer than [MaintenanceMax].
func ValidateMaintenance(lasts Duration) *Problem {
	if lasts < 0 || time.Duration(lasts) > MaintenanceMax {
		return NewProblem(CodeInvalid, "%v is not between 0s, which ends it, and %v", lasts, MaintenanceMax).InField("for")
	}
	return nil
}

// PlanRequest is the body of POST /v1/ring/plan: changes to make together. Without Apply, the response only shows what
// they would do.
type PlanRequest struct {
	Add     []PlanAdd  `json:"add,omitempty"`
	Remove  []NodeID   `json:"remove,omitempty"`
	Drain   []NodeID   `json:"drain,omitempty"`
	Undrain []NodeID   `json:"undrain,omitempty"`
	Weights PlanWeight `json:"weights,omitempty"`
	// Rebalance distributes the slots by the weights of the nodes, also slots that would otherwise wait on a node that has
	// their state. Adding a node and changing a weight do so, too.
	Rebalance bool `json:"rebalance,omitempty"`
	// Replicas is the new number of replicas of each slot; 0: it stays. Nodes first copy what is missing, and then delete what
	// is no longer needed.
	Replicas int `json:"replicas,omitempty"`
	// Balance moves slots until each node has its share of the load. With the setting balance=load, an empty request does so, too.
	Balance bool `json:"balance,omitempty"`
	// Move gives slots other primaries. They stay there until they are balanced again, or their nodes leave.
	Move []SlotMove `json:"move,omitempty"`
	// Pin keeps the slots of keys on nodes. Unpin has keys, percent-encoded, whose slots may leave again.
	Pin   []Pin    `json:"pin,omitempty"`
	Unpin []string `json:"unpin,omitempty"`
	// Force removes nodes even if they have the last copy of some state. That state is lost.
	Force bool `json:"force,omitempty"`
	// Apply makes the changes.
	Apply bool `json:"apply,omitempty"`
	// Expect is the Digest of an earlier plan. If the result would now be different, nothing is applied.
	Expect string `json:"expect,omitempty"`
}

// PlanWeight maps nodes to their new weights.
type PlanWeight map[NodeID]int

// PlanAdd is a node that a plan gives slots. It may be registered, even drained, or not registered yet.
type PlanAdd struct {
	ID NodeID `json:"id"`
	// Address is needed to apply a plan for a node that is not registered. It is then registered without a lease.
	Address string `json:"address,omitempty"`
	Weight  int    `json:"weight,omitempty"`  // default: its current weight, 1 for a new node
	Zone    string `json:"zone,omitempty"`    // default: its current zone, none for a new node
	OnDown  OnDown `json:"on_down,omitempty"` // for a node that is not registered: wait (default) or reset
}

// Validate returns a problem that names the first invalid field, or nil.
func (p PlanRequest) Validate() *Problem {
	if len(p.Add)+len(p.Remove)+len(p.Drain)+len(p.Undrain)+len(p.Weights) > PlanNodesMax {
		return NewProblem(CodeInvalid, "a plan names at most %d nodes", PlanNodesMax)
	}
	named := planNames{}
	for _, add := range p.Add {
		if problem := named.add("add", add.ID); problem != nil {
			return problem
		}
		if problem := add.validate(); problem != nil {
			return problem
		}
	}
	for _, list := range []struct {
		field string
		ids   []NodeID
	}{{"remove", p.Remove}, {"drain", p.Drain}, {"undrain", p.Undrain}} {
		for _, id := range list.ids {
			if problem := named.add(list.field, id); problem != nil {
				return problem
			}
		}
	}
	if p.Replicas < 0 || p.Replicas > ReplicasMax {
		return NewProblem(CodeInvalid, "%d is not between 1 and %d", p.Replicas, ReplicasMax).InField("replicas")
	}
	if problem := p.validatePlacing(); problem != nil {
		return problem
	}
	return p.Weights.validate(named)
}

func (a PlanAdd) validate() *Problem {
	full := Registration{ID: a.ID, Address: a.Address, Weight: a.Weight, Zone: a.Zone, OnDown: a.OnDown, Lease: LeaseNone}.WithDefaults()
	if full.Address == "" {
		full.Address = "127.0.0.1:1" // any valid one: the field is optional here
	}
	if problem := full.Validate(); problem != nil {
		return problem.InField("add." + problem.Field)
	}
	return nil
}

// planNames maps the nodes of a plan to the field that names them.
type planNames map[NodeID]string

// add returns a problem if the id is invalid or in the plan already.
func (n planNames) add(field string, id NodeID) *Problem {
	if err := id.Validate(); err != nil {
		return NewProblem(CodeInvalid, "%v", err).InField(field)
	}
	if earlier, known := n[id]; known {
		return NewProblem(CodeInvalid, "node %s is already in %s", id, earlier).InField(field)
	}
	n[id] = field
	return nil
}

func (w PlanWeight) validate(named planNames) *Problem {
	for id, weight := range w {
		if err := id.Validate(); err != nil {
			return NewProblem(CodeInvalid, "%v", err).InField("weights")
		}
		if problem := ValidateWeight(weight); problem != nil {
			return problem.InField("weights." + string(id))
		}
		if field := named[id]; field == "add" || field == "remove" {
			return NewProblem(CodeInvalid, "node %s is already in %s", id, field).InField("weights." + string(id))
		}
	}
	return nil
}

// RollbackRequest is the body of POST /v1/ring/rollback. It has either Change or At. It is refused unless every slot can return to its
// primary of that time.
type RollbackRequest struct {
	Change ChangeID `json:"change,omitempty"` // the slots go back to the nodes that this change assigned them to
	// At is a version such as 1-7, a time, or a change such as c12. The slots go back to the nodes that served them then.
	At     RingPoint `json:"at,omitempty"`
	DryRun bool      `json:"dry_run,omitempty"`
	Expect string    `json:"expect,omitempty"` // as in PlanRequest
}

// RingPlan is the response to POST /v1/ring/plan and /v1/ring/rollback: what would change, or has changed.
type RingPlan struct {
	Cause string `json:"cause"` // as the history will show it
	// Change is the newest change at the time of the plan. To apply the plan only if there is no newer one, send
	// If-Match: "<change>".
	Change ChangeID `json:"change"`
	// Digest identifies the result: which nodes hold which slots, before and after. See PlanRequest.Expect.
	Digest string `json:"digest"`

	Slots   int     `json:"slots"`   // of the ring
	Moved   int     `json:"moved"`   // slots that move to another node
	Share   float64 `json:"share"`   // Moved / Slots
	Minimum int     `json:"minimum"` // the least number of slots that have to move for these shares
	// Modulo is the share of keys that would move if the node were selected by hash modulo N, for comparison. It is null
	// if the ring has no nodes before or after.
	Modulo *float64 `json:"modulo"`

	// Copied is the number of replicas that nodes copy, Deleted of those that they delete. Both are left out with state none.
	Copied  int `json:"copied,omitempty"`
	Deleted int `json:"deleted,omitempty"`
	// CopiedBytes is about how much the nodes copy, estimated from their last beats; 0 if unknown.
	CopiedBytes uint64 `json:"copied_bytes,omitempty"`
	// Estimate is how long the plan will take. It is left out if no earlier change tells, or if slots move without state.
	Estimate *PlanEstimate `json:"estimate,omitempty"`

	LeavesState int        `json:"leaves_state"` // slots that move without their state, which stays on the old node's disk
	Lossy       int        `json:"lossy"`        // slots whose state is lost
	Nodes       []PlanNode `json:"nodes"`        // all nodes before and after, by id
	// LeavesWaiting is how many of LeavesState leave nodes with on_down wait, whose state cannot be made again.
	LeavesWaiting int `json:"leaves_waiting,omitempty"`
	// Settles lists pending changes that the plan includes.
	Settles []ChangeID `json:"settles,omitempty"`
	// Blocked lists parts of the request that are not possible. The other fields do not include them, and the plan cannot
	// be applied.
	Blocked []PlanProblem   `json:"blocked,omitempty"`
	Diff    RingDiff        `json:"diff"`              // between the ring before and after
	Changes bool            `json:"changes"`           // whether anything changes
	Applied *ChangeResponse `json:"applied,omitempty"` // nil if nothing was applied
	Note    string          `json:"note,omitempty"`
}

// PlanEstimate is how long a plan will take if its slots move at the pace of an earlier change.
type PlanEstimate struct {
	Takes  Duration `json:"takes"`
	Change ChangeID `json:"change"` // the earlier change
}

// PlanNode says what a plan does to a node.
type PlanNode struct {
	ID     NodeID `json:"id"`
	Weight int    `json:"weight"` // after the plan; for a removed node before it
	Zone   string `json:"zone,omitempty"`
	Before int    `json:"before"` // number of slots of which it is the primary
	After  int    `json:"after"`
	Leaves int    `json:"leaves"` // number of slots that move to other nodes
	// Fate is add, remove, drain or undrain; empty if the node stays.
	Fate string `json:"fate,omitempty"`
	// Bytes is about how much state stays on the node's disk, estimated from its last beat; 0 if unknown.
	Bytes uint64 `json:"bytes,omitempty"`
	// Load is left out if the nodes report none.
	Load *PlanLoad `json:"load,omitempty"`
}

// PlanProblem is a part of a plan that is not possible.
type PlanProblem struct {
	Field  string `json:"field"` // of the request
	Node   NodeID `json:"node"`
	Code   Code   `json:"code"`
	Detail string `json:"detail"`
	Next   string `json:"next,omitempty"`
}
