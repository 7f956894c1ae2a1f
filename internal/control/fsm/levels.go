package fsm

import (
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
	LevelSupported = api.CacheLevel
)

// originLevel is needed by commands with an idempotency key or a base.
const originLevel = 2

// LevelOf is the level that the cluster must have reached before the command may be proposed.
func LevelOf(origin Origin, command Command) int {
	_, spec := specOf(command)
	level := spec.level
	if origin.Key != "" || origin.BaseChange != 0 {
		level = max(level, originLevel)
	}
	if origin.Life != "" {
		level = max(level, AttemptsLevel)
	}
	if fields, differ := command.(fieldLeveler); differ {
		level = max(level, fields.fieldLevel())
	}
	return level
}

// fieldLeveler is a command whose fields may need a higher level than its type.
type fieldLeveler interface {
	fieldLevel() int
}

// registrationLevel is the level that a registration needs.
func registrationLevel(registration api.Registration) int {
	switch {
	case registration.Check != nil && !registration.Check.IsBasic():
		return api.CacheLevel
	case usesH2C(registration):
		return H2CLevel
	case registration.State != "" && registration.State != api.StateNone:
		return ManagedLevel
	default:
		return 1
	}
}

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
