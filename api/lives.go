package api

import "time"

// Life identifies a key from its creation to its deletion. Another key with the same name has another one. Later lives sort last.
type Life string

const (
	// LifeUnnamed is that of a key that has got no id: it is from an earlier version, or has no program of its own.
	LifeUnnamed Life = "0"
	// LifeUnknown ends when a key without state is deleted. No restore brings it back.
	LifeUnknown Life = "-"
	// LifeCreated begins when a key is created. It has nothing to get back.
	LifeCreated Life = "+"
)

// NewLife returns the id of a life that begins at a time.
func NewLife(begins time.Time) Life { return Life(begins.UTC().Format(lifeLayout)) }

const lifeLayout = "20060102T150405.000000Z"

// Began returns when a life began, by the clock of the node that has created its key. It is zero for a life without an id.
func (l Life) Began() time.Time {
	began, _ := time.Parse(lifeLayout, string(l))
	return began
}

// Validate returns a problem unless a request can name the life. It accepts nil, with which a request names none.
func (l *Life) Validate() *Problem {
	if l == nil || *l == LifeUnnamed {
		return nil
	}
	if began := l.Began(); began.IsZero() || NewLife(began) != *l {
		return NewProblem(CodeInvalid, "%q is not the id of a life, such as 20270102T150405.000000Z", Truncate(string(*l))).InField("life")
	}
	return nil
}

// validateFor is Validate for a request that may be about all keys.
func (l *Life) validateFor(key string) *Problem {
	if l != nil && key == "" {
		return NewProblem(CodeInvalid, "it needs a key").InField("life")
	}
	return l.Validate()
}

// LifeChange says what has happened to a key. A deletion ends a life, and a creation or a restore begins one.
type LifeChange struct {
	Key   string `json:"key"` // as EncodeKey returns it
	Ended Life   `json:"ended,omitempty"`
	Begun Life   `json:"begun,omitempty"`
}

// LifeChangesMax is how many changes one LifeChanges has at most.
const LifeChangesMax = 100

// LifeChanges is the body of POST /v1/nodes/{id}/lives.
type LifeChanges struct {
	LifeChange
	// More has the changes of further keys, when a slot is restored.
	More []LifeChange `json:"more,omitempty"`
}
