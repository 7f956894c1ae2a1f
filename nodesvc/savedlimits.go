package nodesvc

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
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/api/ring"
)

// restrictionsTimeout is how long a node that starts waits for the limits, before it serves with those that it has.
const restrictionsTimeout = 3 * time.Second

// earlyLimits gives a node the limits and operators' suspensions before it registers. In mode none it serves as soon as it has a ring,
// which may be the one on its disk. In the other modes it serves only after its registration, whose response has them.
type earlyLimits struct {
	id           api.NodeID
	control      ControlPlane
	path         string // of the file; "": the node never starts from its disk
	restrictions *restrictions
	logger       *slog.Logger
}

// restrictionReader is a ControlPlane that knows limits.
type restrictionReader interface {
	NodeRestrictions(context.Context, api.NodeID) (api.Restrictions, error)
}

func (n *Node) newEarlyLimits() *earlyLimits {
	e := &earlyLimits{id: n.config.ID, control: n.control, restrictions: &n.restrictions, logger: n.logger}
	if n.config.savesRings() {
		e.path = n.dir.file(limitsName)
	}
	return e
}

// load reads what the previous run has saved.
func (e *earlyLimits) load() {
	var saved api.Restrictions
	raw, err := os.ReadFile(e.path)
	if err == nil {
		err = json.Unmarshal(raw, &saved)
	}
	if err == nil {
		e.restrictions.replace(&saved, e.logger)
	} else if !errors.Is(err, fs.ErrNotExist) {
		e.logger.Warn("cannot read the saved limits of keys", "error", err)
	}
}

// fetch asks the control plane, which has just sent the first ring.
func (e *earlyLimits) fetch(ctx context.Context, view *ring.View) {
	reader, canRead := e.control.(restrictionReader)
	if !canRead || view.Settings.State != api.StateNone {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, restrictionsTimeout)
	defer cancel()
	switch sent, err := reader.NodeRestrictions(ctx, e.id); {
	case err == nil:
		e.replace(&sent, view)
	case api.CodeOf(err) != api.CodeNotFound: // the control plane is not of an earlier version
		e.logger.Warn("cannot read the limits of keys; they hold once the node has registered", "error", err)
	}
}

// replace is restrictions.replace, and saves the list if the node may need it at its next start.
func (e *earlyLimits) replace(sent *api.Restrictions, view *ring.View) bool {
	if !e.restrictions.replace(sent, e.logger) {
		return false
	}
	if e.path != "" && view != nil && view.Settings.State == api.StateNone {
		if err := e.save(*sent); err != nil {
			e.logger.Warn("cannot save the limits of keys", "error", err)
		}
	}
	return true
}

func (e *earlyLimits) save(list api.Restrictions) error {
	list.Keys = slices.DeleteFunc(slices.Clone(list.Keys), func(r api.Restriction) bool { return !r.ByOperator })
	if _, err := os.Stat(e.path); len(list.Keys) == 0 && list.Limits == nil && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	raw, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return durable.WriteFile(e.path, raw)
}
