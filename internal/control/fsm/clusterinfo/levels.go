package clusterinfo

// The levels at which the effect of a command changes. Recorded logs have entries from below them. Other levels are in package api.
const (
	// EventsLevel is the level from which on changes carry the log index of their last update, which events need.
	EventsLevel = 2
	// ManagedLevel is the level from which on nodes can replicate their slots and hand them over.
	ManagedLevel = 3
	// H2CLevel is the level from which on nodes can have HTTP/2 addresses.
	H2CLevel = 4
	// AddKeysLevel is the level from which on key rules can be added after the others without force.
	AddKeysLevel = 5
	// StopsLevel is the level from which on nodes that stop stay in sync, followers whose processes have ended
	// leave in-sync sets at once, and overtaken changes are superseded.
	StopsLevel = 7
	// DirectLevel is the level from which on clients and nodes can exchange large bodies directly.
	DirectLevel = 8
	// KindLevel is the level from which on the cluster's kind of service can be set, and the state machine refuses other kinds.
	KindLevel = 10
	// SteadyLevel is the level from which on a node that was silent leads only when it is steady again, and a node that has missed
	// a plan causes another one when it returns.
	SteadyLevel = 14
)
