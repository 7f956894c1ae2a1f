package chaos

import (
	"math/rand/v2"
	"time"

	"github.com/stead-io/stead/api"
)

// Faults of the archive's bucket. They happen beside the others.
const (
	BucketErrors    FaultKind = "bucket-errors"    // half of the requests fail, some of them after they were carried out
	BucketThrottles FaultKind = "bucket-throttles" // most requests get 503 SlowDown
	BucketTruncates FaultKind = "bucket-truncates" // half of the responses end early
	BucketAway      FaultKind = "bucket-away"      // no request is answered
)

var bucketKinds = []FaultKind{BucketErrors, BucketThrottles, BucketTruncates, BucketAway}

// The bucket is away for up to a twelfth of a run, within these limits.
const (
	awayMin = 8 * time.Second
	awayMax = 5 * time.Minute
)

// BucketSchedule generates the faults of the bucket: rounds with one of each kind.
type BucketSchedule struct {
	rounds Schedule
	away   time.Duration // at most
}

// NewBucketSchedule starts a seed's schedule for a run of some length.
func NewBucketSchedule(seed uint64, length time.Duration) *BucketSchedule {
	return &BucketSchedule{Schedule{kinds: bucketKinds, random: rand.New(rand.NewPCG(seed, 4))}, min(max(length/12, awayMin), awayMax)}
}

// Next returns the next fault, and how long the bucket works afterwards.
func (s *BucketSchedule) Next() (fault Fault, rest time.Duration) {
	fault = s.rounds.Next()
	longest := s.away / 2
	if fault.Kind == BucketAway {
		longest = s.away
	}
	fault.Length = longest/4 + time.Duration(s.rounds.random.Int64N(int64(longest-longest/4)))
	return fault, longest / 2
}

// Interval is a time in which a fault lasted.
type Interval struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// overlaps reports whether two intervals have a moment in common.
func (i Interval) overlaps(other Interval) bool {
	return !i.To.Before(other.From) && !other.To.Before(i.From)
}

// FullDisk is a time in which a node may have had no room for the records of its slots that the bucket lacked.
type FullDisk struct {
	Interval
	Slots []api.Slot `json:"slots"`
}

// Sitting is the part of a run between two interruptions.
type Sitting struct {
	Began    time.Time `json:"began"`     // from which the times of its operations count
	Archived time.Time `json:"archived"`  // when it found the archive complete
	FirstKey int       `json:"first_key"` // in the history
}

// ArchiveTally counts what concerns the archive.
type ArchiveTally struct {
	On        bool       `json:"on"`
	Sittings  []Sitting  `json:"sittings,omitempty"`
	FullDisks []FullDisk `json:"full_disks,omitempty"`
	Gaps      int        `json:"gaps"`    // that the archive reports, and a full disk explains
	Pairs     int        `json:"pairs"`   // keys at moments that were read, and agree with the history
	Values    int        `json:"values"`  // of these, with a value
	Refused   int        `json:"refused"` // keys at moments within those gaps
	Rebuilt   int        `json:"rebuilt"` // keys with state that are equal in the rebuilt cluster
}
