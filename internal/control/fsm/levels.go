package fsm

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// The FSM level is a number in the state that all members support. A member proposes a command, or a command with
// certain fields, only if the cluster has reached the level that it needs: members of earlier versions would ignore
// what they do not know, and reach another state. The levels that key rules and alarms need are in package api.
//
// Levels up to 16 are released, and never change. A new command, field or stored format needs level 17.
const (
	// EventsLevel is the level from which on changes carry the log index of their last update, which events need.
	EventsLevel = 2
	// ManagedLevel is the level from which on nodes can replicate their slots and hand them over.
	ManagedLevel = 3
	// H2CLevel is the level from which on nodes can have HTTP/2 addresses.
	H2CLevel = 4
	// AddKeysLevel is the level from which on key rules can be added after the others without force.
	AddKeysLevel = 5
	// ReplicasLevel is the level from which on the number of replicas can change.
	ReplicasLevel = 6
	// StopsLevel is the level from which on nodes that stop stay in sync, followers whose processes have ended
	// leave in-sync sets at once, and overtaken changes are superseded.
	StopsLevel = 7
	// DirectLevel is the level from which on clients and nodes can exchange large bodies directly.
	DirectLevel = 8
	// DataLevel is the level from which on the history has what operators do to data, and a backup can rebuild a cluster.
	DataLevel = 10
	// SteadyLevel is the level from which on a node that was silent leads only when it is steady again, and a node that has missed
	// a plan causes another one when it returns.
	SteadyLevel = 14
	// AttemptsLevel is the level from which on the cluster remembers for which life a request with an idempotency key was meant.
	AttemptsLevel = 16
	// LevelSupported is the highest level that this program supports.
	LevelSupported = api.LevelSupported
)

// LevelOf is the level that the cluster must have reached before the command may be proposed. It is 1 for all that level 16 has,
// because a leader raises the cluster to that level before it proposes anything else.
func LevelOf(_ Origin, command Command) int {
	if needsLevel17(command) {
		return 17
	}
	return 1
}

// needsLevel17 reports whether a command has a field that members of level 16 would ignore.
func needsLevel17(command Command) bool {
	switch c := command.(type) {
	case Bootstrap:
		is := c.Settings
		return keysNeedLevel17(is.Keys, is.NoKey) || is.Cache || is.AutoReplicas || is.AutoMinInSync
	case Settings:
		return keysNeedLevel17(c.Keys, c.NoKey) || c.Cache != nil || c.AutoReplicas || c.AutoMinInSync
	case Register:
		return checkNeedsLevel17(c.Registration)
	case ApplyPlan:
		return slices.ContainsFunc(c.Edits.Add, checkNeedsLevel17)
	case Want:
		return c.Replicas != 0
	default:
		return false
	}
}

func keysNeedLevel17(rules []string, noKey api.NoKey) bool {
	level, _ := api.KeysLevel(rules, noKey)
	return level == 17
}

func checkNeedsLevel17(r api.Registration) bool { return r.Check != nil && !r.Check.IsBasic() }

func usesH2C(registration api.Registration) bool {
	_, h2c := api.SplitH2C(registration.Address)
	return h2c
}

// levelSetBy is the level that a command sets, 0 if it sets none.
func levelSetBy(command Command) int {
	switch command := command.(type) {
	case Bootstrap:
		return command.Level
	case Level:
		return command.Level
	default:
		return 0
	}
}
