// Package record describes the records of a slot's log as the archive gets them. Replication makes them, and package archive stores them.
// They have a package of their own so that replication needs neither the archive nor its S3 client.
package record

import (
	"time"

	"github.com/stead-io/stead/api"
)

// Position is the place after a record in the log of a slot. It is zero before the first one.
type Position struct {
	Epoch  api.Epoch `json:"epoch,omitempty"` // in which the record was appended
	Seq    uint64    `json:"seq,omitempty"`
	Digest uint64    `json:"digest,omitempty"` // of the log up to here
}

// Is reports whether two logs are the same up to these positions.
func (p Position) Is(other Position) bool { return p.Seq == other.Seq && p.Digest == other.Digest }

// Part is one of the two things that a key has. Each has images and records of its own.
type Part uint8

// Parts are in buckets: never renumber them.
const (
	State  Part = 0 // the service's
	Alarms Part = 1
)

// Effect says what a record means to the archive.
type Effect uint8

// Effects are in buckets: never renumber them.
const (
	Changes Effect = 0 // a part of a key
	Passes  Effect = 1 // it changes nothing that is archived
	Breaks  Effect = 2 // it changes the slot in a way that the archive cannot follow, and so ends the line
)

// Record is a committed record of a slot's log. Only one that Changes needs more than Position, Effect and Time.
type Record struct {
	Position
	Effect   Effect
	Time     time.Time // when the primary appended it, by its clock; zero: that is not known
	Part     Part
	Key      []byte
	Requests []string // the ids of the requests whose writes it may have
	// Continues says that the record belongs to the same change as the one before it of this key and part.
	Continues bool
	// Deletes says that an operator or the service has deleted the key with this change.
	Deletes bool
	Data    []byte // as the service or the store of alarms applies it
}
