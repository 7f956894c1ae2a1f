package limits

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/pace"
)

// restrictionsTimeout is how long a node that starts waits for the limits, before it serves with those that it has.
const restrictionsTimeout = 3 * time.Second

// Source gives a node the limits and operators' suspensions, also before it registers. In mode none it serves as soon as it has a ring,
// which may be the one on its disk. In the other modes it serves only after its registration, whose response has them.
type Source struct {
	ID           api.NodeID
	Control      Control
	Path         string // of the file; "": the node never starts from its disk
	Restrictions *Restrictions
	Logger       *slog.Logger
}

// Control is a control plane that knows limits.
type Control interface {
	NodeRestrictions(context.Context, api.NodeID) (api.Restrictions, error)
}

// Load reads what the previous run has saved.
func (s *Source) Load() {
	var saved api.Restrictions
	raw, err := os.ReadFile(s.Path)
	if err == nil {
		err = json.Unmarshal(raw, &saved)
	}
	if err == nil {
		s.Restrictions.Replace(&saved, s.Logger)
	} else if !errors.Is(err, fs.ErrNotExist) {
		s.Logger.Warn("cannot read the saved limits of keys", "error", err)
	}
}

// Fetch asks the control plane, which has just sent the first ring.
func (s *Source) Fetch(ctx context.Context, view *ring.View) {
	if view.Settings.State != api.StateNone {
		return
	}
	if err := s.fetch(ctx, view); err != nil {
		s.Logger.Warn("cannot read the limits of keys; they hold once the node has registered", "error", err)
	}
}

// Await asks the control plane until it responds, in any mode.
func (s *Source) Await(ctx context.Context, view *ring.View) error {
	for {
		err := s.fetch(ctx, view)
		if err == nil {
			return nil
		}
		s.Logger.Warn("cannot read the list of programs; the node tries again", "error", err)
		if err := pace.Sleep(ctx, restrictionsTimeout); err != nil {
			return err
		}
	}
}

func (s *Source) fetch(ctx context.Context, view *ring.View) error {
	ctx, cancel := context.WithTimeout(ctx, restrictionsTimeout)
	defer cancel()
	sent, err := s.Control.NodeRestrictions(ctx, s.ID)
	if err == nil {
		s.Replace(&sent, view)
	}
	return err
}

// Replace is Restrictions.Replace, and saves the list if the node may need it at its next start.
func (s *Source) Replace(sent *api.Restrictions, view *ring.View) bool {
	if !s.Restrictions.Replace(sent, s.Logger) {
		return false
	}
	if s.Path != "" && view != nil && view.Settings.State == api.StateNone {
		if err := s.save(*sent); err != nil {
			s.Logger.Warn("cannot save the limits of keys", "error", err)
		}
	}
	return true
}

func (s *Source) save(list api.Restrictions) error {
	list.Keys = slices.DeleteFunc(slices.Clone(list.Keys), func(r api.Restriction) bool { return !r.ByOperator })
	if _, err := os.Stat(s.Path); len(list.Keys) == 0 && list.Limits == nil && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	raw, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return durable.WriteFile(s.Path, raw)
}
