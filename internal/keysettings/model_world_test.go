package keysettings_test

import (
	"hash/maphash"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
)

// A world is a cluster, one key with its archive, and a copy of that key. Steps copy it, and never write to what it points to.
type world struct {
	cluster *cluster
	key     tenant
	aside   *tenant // nil: no copy was made
	archive *record // the key's last change
	running int     // the release of the key's program; 0: it sleeps
	lost    int     // the archive lacks the changes up to this one
	mutant  mutant

	broken string // the rule that the last step has broken
}

// A tenant is the state of a key. The code under test sees only its settings. The rules are checked by the rest.
type tenant struct {
	keysettings.Settings
	owner int // stands for the life; 0: the key does not exist
	files files
	// allowed is the oldest release that an operator has named for this key alone; 0: none
	allowed int
}

// files are what programs have written.
type files struct {
	owner  int    // of the life that has got them last
	last   int    // the release that has run on them last
	ran    uint8  // a bit for each release that has
	writes uint32 // a bit for each change that was a client's write
}

// A record is a change of the key in the archive.
type record struct {
	number   int // from 1; also its time, in seconds
	request  string
	life     api.Life // that a rollback has restored
	before   tenant
	previous *record
	hash     uint64 // of all records up to this one
}

var seed = maphash.MakeSeed()

func timeOf(number int) time.Time { return time.Unix(int64(number), 0).UTC() }

// now returns the number of the key's next change.
func (w *world) now() int {
	if w.archive == nil {
		return 1
	}
	return w.archive.number + 1
}

// change gives the key another state, as a request. Its program has stopped.
func (w *world) change(request string, next tenant) {
	r := &record{number: w.now(), request: request, life: w.key.LifeID(), before: w.key, previous: w.archive}
	var earlier uint64
	if w.archive != nil {
		earlier = w.archive.hash
	}
	r.hash = maphash.Comparable(seed, [3]uint64{earlier, maphash.String(seed, request), next.hash()})
	w.archive, w.key, w.running = r, next, 0
}

// find returns the first change by a request that the archive has, or nil.
func (w *world) find(request string) (first *record) {
	for r := w.archive; r != nil && r.number > w.lost; r = r.previous {
		if r.request == request {
			first = r
		}
	}
	return first
}

// past is the archive as a node reads it. Like the node, it knows whether the archive reaches back to a job.
func (w *world) past(request string) (keysettings.Change, bool) {
	if r := w.find(request); r != nil {
		return keysettings.Change{Time: timeOf(r.number), Life: r.life, Writes: w.archive.number - r.number, Last: timeOf(w.archive.number)}, true
	}
	whole := *w
	if whole.lost = 0; whole.find(request) != nil && w.mutant != undoTrustsEmptyArchive {
		return keysettings.Change{Time: timeOf(whole.find(request).number), IsMissing: true}, true
	}
	return keysettings.Change{}, false
}

// hash leaves out times and requests: the hash of the archive has them.
func (t tenant) hash() uint64 {
	var all struct {
		owner, allowed, pin, failed int
		files                       files
		secret, env                 string
		steps                       uint64
		left                        [releasesMax + 1]int
		allFailed                   bool
	}
	all.owner, all.allowed, all.pin, all.files, all.secret, all.allFailed = t.owner, t.allowed, t.Pin, t.files, t.Secret, t.AllFailed
	for _, variable := range t.Env {
		all.env += variable
	}
	for _, step := range t.Steps {
		all.steps = all.steps<<4 | uint64(step.Release)<<1 | uint64(min(len(step.Request), 1))
	}
	for _, failed := range t.Failed {
		all.failed = all.failed<<8 | failed.Release<<4 | failed.Attempt
	}
	for release, left := range t.Left {
		all.left[release] = left.To<<1 | min(len(left.Request), 1)
	}
	return maphash.Comparable(seed, all)
}

// hash does not tell a key that sleeps from one that is awake, unless a start would differ.
func (w *world) hash() uint64 {
	var aside uint64
	running := w.running
	if running > 0 && len(w.choices()) == 1 {
		running = 0
	}
	if w.aside != nil {
		aside = w.aside.hash()
	}
	return maphash.Comparable(seed, [5]uint64{uint64(w.cluster.id), w.archive.hash, aside, uint64(running), uint64(w.lost)})
}

// require notes a broken rule, unless the step has broken one before.
func (w *world) require(holds bool, rule string) {
	if !holds && w.broken == "" {
		w.broken = rule
	}
}
