package releases

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/releasecall"
)

// stepsMax is how many changes of its release a key remembers.
const stepsMax = 16

// settings are the value of a key in the store, as JSON. Archives keep them: never change a name.
type settings struct {
	// Owner is the digest of the key that has stored them. Any other key is a copy.
	Owner       string            `json:"owner"`
	Secret      string            `json:"secret,omitempty"` // empty until a command needs it
	Env         []string          `json:"env,omitempty"`
	AlwaysAwake bool              `json:"always_awake,omitempty"`
	Program     string            `json:"program,omitempty"`
	Pin         int               `json:"pin,omitempty"`
	Steps       []step            `json:"steps,omitempty"` // the oldest first
	Failed      []api.FailedStart `json:"failed,omitempty"`
	// AllFailed says that the last choice has not started either. The next start then begins with the first one again.
	AllFailed bool `json:"all_failed,omitempty"`
}

// step says that a key has begun to run a release.
type step struct {
	Release int       `json:"release"`
	Request string    `json:"request,omitempty"` // the id of that change in the archive; empty: the key has the step from its source
	Time    time.Time `json:"time"`
	// Created is that of the release. In another cluster, the number may stand for older code. Zero: an operator has allowed any.
	Created time.Time `json:"created,omitzero"`
}

// decode reads the value of a key, which may be nil. A copy lacks what belongs to its source: the secret, the history in the archive, and
// work without requests.
func decode(key, value []byte) (s settings, err error) {
	if value == nil {
		return s, nil
	}
	if json.Unmarshal(value, &s) != nil || s.Owner == "" {
		return settings{}, api.NewProblem(api.CodeStateUnusable, "the settings of the key are malformed")
	}
	if s.Owner != releasecall.Digest(key) {
		s.Secret, s.AlwaysAwake, s.Failed = "", false, nil
		for i := range s.Steps {
			s.Steps[i].Request = ""
		}
	}
	return s, nil
}

func (s settings) encode(key []byte) []byte {
	s.Owner = releasecall.Digest(key)
	value, _ := json.Marshal(s) // it has only text, numbers and times
	return value
}

func (s settings) exist() bool { return s.Owner != "" }

func (h *Host) load(slot api.Slot, key []byte) (settings, error) {
	value, err := h.Store.Value(slot, key)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return settings{}, err
	}
	return decode(key, value)
}

// each calls do for the keys of a slot that have settings. do must not keep the key.
func (h *Host) each(slot api.Slot, do func(key []byte, s settings)) error {
	return h.Store.EachValue(slot, func(key, value []byte) error {
		s, err := decode(key, value)
		if err == nil {
			do(key, s)
		}
		return err
	})
}

// AlwaysAwake returns the keys of a slot whose programs should run without requests.
func (h *Host) AlwaysAwake(slot api.Slot) (keys [][]byte, err error) {
	err = h.each(slot, func(key []byte, s settings) {
		if s.AlwaysAwake {
			keys = append(keys, bytes.Clone(key))
		}
	})
	return keys, err
}

// Describe returns what operators see of a key's settings, or nil if it has none.
func (h *Host) Describe(slot api.Slot, key []byte) (*api.KeySettings, error) {
	s, err := h.load(slot, key)
	if !s.exist() {
		return nil, err
	}
	return &api.KeySettings{
		Program: s.Program, Release: s.release(), Next: s.next(h.node.Programs(), h.node.View().Hash(key)), Pinned: s.Pin,
		Env: api.VariableNames(s.Env), AlwaysAwake: s.AlwaysAwake, Failed: s.Failed,
	}, nil
}
