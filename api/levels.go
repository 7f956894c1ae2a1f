package api

import (
	"slices"
	"time"
)

// A cluster's level says which commands and stored formats its processes may use. It only rises.
//
// The release 16ecb586 has level 17, so the formats of that level must not change. A new command, field or format that 16ecb586 would
// misread needs level 18: use it only in a cluster that has reached that level.
const (
	// LevelOldest is the highest level of the oldest release that can run beside this one. A leader raises its cluster to it first, even
	// if the level is held.
	LevelOldest = 17
	// LevelSupported is the highest level that this build supports.
	LevelSupported = 18
	// LevelLowest is the lowest level at which a leader of that release keeps a cluster. Other processes than the leader may meet it.
	LevelLowest = 16
)

// What level 17 adds. Only the state machine knows the lower levels.
const (
	// AttributesLevel is the cluster level from which on the files of keys keep their extended attributes.
	AttributesLevel = 17
	// AutoReplicasLevel is the cluster level from which on the numbers of replicas can follow the nodes.
	AutoReplicasLevel = 17
	// CacheLevel is the level from which on a cluster of mode none lends slots, can be one of caches, and knows the key rule url.
	CacheLevel = 17
	// IsolationLevel is the level from which on a cluster without nodes isolates its future programs by default.
	IsolationLevel = 17
	// TallyLevel is the cluster level from which on each write of a key carries the number of its requests.
	TallyLevel = 17
)

// What level 18 adds.
const (
	// HoldingsLevel is the level from which on the first ring follows the data that the nodes' services already hold.
	HoldingsLevel = 18
	// SpreadLevel is the level from which on a stand-in in mode none borrows no slots that would overload it, and none while it is suspect.
	SpreadLevel = 18
	// PastSettingsLevel is the level from which on the history keeps settings as long as moves, and a rollback can return to any version.
	PastSettingsLevel = 18
	// PlainLevel is the level from which on a static node can have an address without TLS.
	PlainLevel = 18
	// ReadingLevel is the level from which on the members take a whole reading of a source, and know which servers it does not list.
	ReadingLevel = 18
	// CacheEpochLevel is the level from which on a cache keeps its epoch through an absence without a purge.
	CacheEpochLevel = 18
	// ServicesLevel is the level from which on a cluster can have several services, and routes.
	ServicesLevel = 18
	// FreshKeysLevel is the level from which on a service can have no-key=new, and the key rule json-prefix.
	FreshKeysLevel = 18
	// GroupsLevel is the level from which on a new cluster or service can have groups.
	GroupsLevel = 18
)

// NextLevel says when a cluster gets a higher level by itself.
type NextLevel struct {
	Level int `json:"level"` // the highest that the leader supports
	// Awaited are the processes that hold it up.
	Awaited []AwaitedProcess `json:"awaited,omitempty"`
	// Due is when the leader raises the level. It is missing while a process is awaited, or the level is held.
	Due time.Time `json:"due,omitzero"`
}

// AwaitedProcess is a member, proxy or node that has not shown that it supports the next level.
type AwaitedProcess struct {
	Role   string `json:"role"`             // member, proxy or node
	Name   string `json:"name"`             // its name or id
	Silent bool   `json:"silent,omitempty"` // the leader does not hear from it; otherwise it runs an earlier build
}

// RosterUpgrade is what a new leader must know of an upgrade.
type RosterUpgrade struct {
	// FitSince is when all processes had reported builds that support the next level, by the clock of the leader at that time.
	FitSince time.Time `json:"fit_since,omitzero"`
	// FitFor is how long that was ago, in whole minutes.
	FitFor Duration `json:"fit_for,omitempty"`
	// Awaited are the proxies that have not, also those that have been silent for too long to be listed.
	Awaited []RosterEntry `json:"awaited,omitempty"`
}

// Equal reports whether both say the same.
func (u RosterUpgrade) Equal(other RosterUpgrade) bool {
	return u.FitSince.Equal(other.FitSince) && u.FitFor == other.FitFor && slices.Equal(u.Awaited, other.Awaited)
}

// TooOld is the refusal of a process of a release before 16ecb586, such as "node n1".
func TooOld(process string) *Problem {
	return NewProblem(CodeUnsupported, "%s is older than the release 16ecb586, and cannot run beside this one", process).
		WithNext("replace its binary, and keep its data directory")
}
