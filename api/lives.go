package api

import "time"

// LivesLevel is the cluster level from which on keys have ids of their lives, and the cluster remembers what deleted keys had.
const LivesLevel = 13

// Life identifies a key from its creation to its deletion. Another key with the same name has another one. Later lives sort last.
type Life string

const (
	// LifeUnnamed is that of a key that has got no id: it is from an earlier version, or its cluster has no releases.
	LifeUnnamed Life = "0"
	// LifeUnknown ends when a key without state is deleted. No restore brings it back.
	LifeUnknown Life = "-"
	// LifeCreated begins when a key is created. It has nothing to get back.
	LifeCreated Life = "+"
)

// NewLife returns the id of a life that begins at a time.
func NewLife(begins time.Time) Life { return Life(begins.UTC().Format("20060102T150405.000000Z")) }

// LifeChange is the body of POST /v1/nodes/{id}/lives. A deletion ends a life, and a creation or a restore begins one.
type LifeChange struct {
	Key   string `json:"key"` // as EncodeKey returns it
	Ended Life   `json:"ended,omitempty"`
	Begun Life   `json:"begun,omitempty"`
}
