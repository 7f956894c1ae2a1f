package releases

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// IsUpgrading reports whether the stored settings do not name the release yet. r may be nil.
func (r *Run) IsUpgrading() bool { return r != nil && r.Release.Number != r.settings.Release() }

// Former returns the release of the key's data, which changes with Upgrade.
func (r *Run) Former() int { return r.settings.Release() }

// Upgrade calls commit, which replicates the directory and the key's new value in one record. That value has the alarms of the start
// until they are stored, so they take effect if the files do. After an error the run is still upgrading, and must end.
func (r *Run) Upgrade(commit func(held context.Context, value []byte) error) error {
	request := fmt.Sprintf("release:%s:%d:%.12s", r.settings.Program, r.Release.Number, rand.Text())
	next := r.settings.After(keysettings.Step{Release: r.Release.Number, Request: request, Time: time.Now().UTC(), Created: r.Release.Created})
	next.Alarms = r.Alarms.Changes()
	if err := commit(keyops.WithRequestID(r.Held, request), next.Encode(r.Key)); err != nil {
		return err
	}
	if err := r.Alarms.Commit(func(changes map[string]*api.Alarm) error { return r.host.storeAlarms(r.Use, next, changes) }); err != nil {
		return api.NewProblem(api.CodeOutcomeUnknown, "the key has its release, and gets the alarms with its next start: %v", err)
	}
	next.Alarms = nil
	r.store(next)
	return nil
}

// storeAlarms stores the alarms of an upgrade as part of its request, and then removes them from the key's settings.
func (h *Host) storeAlarms(use Use, s keysettings.Settings, changes map[string]*api.Alarm) (err error) {
	held := use.Held
	if len(s.Steps) > 0 {
		held = keyops.WithRequestID(held, s.Steps[len(s.Steps)-1].Request)
	}
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		if alarm := changes[name]; alarm == nil {
			err = h.node.Alarms.Unschedule(held, use.Key, name)
		} else {
			err = h.node.Alarms.Schedule(held, use.Key, *alarm)
		}
		if problem, isProblem := errors.AsType[*api.Problem](err); isProblem && problem.Status/100 == 4 && !problem.Retryable() {
			h.Logger.Warn("an alarm that a release has scheduled at its start is refused", "key", string(use.Key), "alarm", name, "error", err)
		} else if err != nil {
			return err
		}
	}
	if len(s.Alarms) == 0 {
		return nil
	}
	return h.edit(held, use.Slot, use.Key, func(s *keysettings.Settings) error {
		s.Alarms = nil
		return nil
	})
}
