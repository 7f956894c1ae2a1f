// Package keysettings has what the store keeps of a key beside its files, and decides all that follows from it: which release the key
// starts (choose.go), what an operator may change (change.go), and what a rollback does (rollback.go). It is pure: it takes no clock, store
// or archive. TestSearch tries all short sequences of these decisions.
//
// The invariants:
//
//   - No release starts on data of a newer one, unless an operator has named it, by a rollback without data or by force.
//   - A rollback and its undo change only Settings.Data, and only within one life.
//   - No key has the secret of another one.
//
// One function decides a rollback for a key, from its settings, the list of releases, and its changes in the archive. The plan calls that
// function. The job calls it again when the key's program has stopped, with the time of the plan. The job does not store the plan's
// decisions, because Raft would then hold each key's name, where no erasure reaches it.
//
// `make model-releases` tries all sequences of eight steps, and prints a shortest trace for each mutant.
package keysettings

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// stepsMax is how many changes of its release a key remembers.
const stepsMax = 16

// Settings are the value of a key in the store, as JSON. Archives keep them: never change a name. Methods share the lists of their
// receiver, and never write to them.
type Settings struct {
	// Owner is the digest of the key that has stored them. Any other key is a copy that an earlier version has made.
	Owner string   `json:"owner"`
	Life  api.Life `json:"life,omitempty"` // empty: api.LifeUnnamed

	// Operators have set these.
	Secret      string            `json:"secret,omitempty"` // empty until a command needs it
	Env         []string          `json:"env,omitempty"`
	AlwaysAwake bool              `json:"always_awake,omitempty"`
	Program     string            `json:"program,omitempty"`
	Pin         int               `json:"pin,omitempty"`
	Left        map[int]Departure `json:"left,omitempty"` // the releases that are rolled back for this key alone

	Data
}

// Data is the part of the settings that describes the key's files, and goes back in time with them.
type Data struct {
	Steps  []Step            `json:"steps,omitempty"` // the oldest first
	Failed []api.FailedStart `json:"failed,omitempty"`
	// AllFailed says that the last choice has not started either. The next start then begins with the first one again.
	AllFailed bool `json:"all_failed,omitempty"`
	// Alarms are what the start of the last step has scheduled, by name, until they are stored. Nil deletes an alarm.
	Alarms map[string]*api.Alarm `json:"alarms,omitempty"`
}

// Step says that a key has begun to run a release.
type Step struct {
	Release int       `json:"release"`
	Request string    `json:"request,omitempty"` // the id of that change in the archive; empty: the key has the step from its source
	Time    time.Time `json:"time"`              // since when the key has the step
	// Created is that of the release. In another cluster, the number may stand for older code. Zero: an operator has allowed any.
	Created time.Time `json:"created,omitzero"`
}

// Departure is the rollback of a release for one key.
type Departure struct {
	To      int    `json:"to"`
	Request string `json:"request,omitempty"` // the id of its restore in the archive; empty: the data has stayed
}

// Decode reads the value of a key, which may be nil.
func Decode(key, value []byte) (s Settings, err error) {
	if value == nil {
		return s, nil
	}
	if json.Unmarshal(value, &s) != nil || s.Owner == "" {
		return Settings{}, api.NewProblem(api.CodeStateUnusable, "the settings of the key are malformed")
	}
	if s.Owner != releasecall.Digest(key) {
		s = s.CopiedTo(Settings{Owner: s.Owner}, time.Time{})
	}
	return s, nil
}

// Encode returns the value of a key.
func (s Settings) Encode(key []byte) []byte {
	s.Owner = releasecall.Digest(key)
	value, _ := json.Marshal(s) // it has only text, numbers and times
	return value
}

// Exist reports whether the settings were stored.
func (s Settings) Exist() bool { return s.Owner != "" }

// AffectProgram reports whether the key's program would run differently without the settings.
func (s Settings) AffectProgram() bool {
	return s.Program != "" || s.Secret != "" || len(s.Env) > 0 || s.AlwaysAwake
}

// LifeID returns the life of the key.
func (s Settings) LifeID() api.Life { return cmp.Or(s.Life, api.LifeUnnamed) }

// CopiedTo returns the settings of a key that gets a copy of this one's files now. That key keeps its life, its secret, and what else it
// has of its own and fits these files.
func (s Settings) CopiedTo(target Settings, now time.Time) Settings {
	if target.Program != s.Program || target.Pin == 0 || target.Pin < s.Release() {
		target.Pin = s.Pin
	}
	if len(target.Env) == 0 {
		target.Env = s.Env
	}
	target.Program, target.Left, target.Data = s.Program, nil, Data{}
	for release, left := range s.Left {
		target = target.leaving(release, Departure{To: left.To})
	}
	for _, step := range s.Steps {
		target.Steps = append(target.Steps, Step{Release: step.Release, Time: cmp.Or(now, step.Time), Created: step.Created})
	}
	return target
}

// After returns the settings after a step.
func (s Settings) After(next Step) Settings {
	s.Steps = append(slices.Clone(s.Steps[max(0, len(s.Steps)+1-stepsMax):]), next)
	s.AllFailed = false
	s.Failed = slices.DeleteFunc(slices.Clone(s.Failed), func(f api.FailedStart) bool { return f.Release <= next.Release })
	for release := range s.Left {
		if release < next.Release {
			s = s.returningTo(release)
		}
	}
	return s
}
