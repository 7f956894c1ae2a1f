package sqlite

import (
	"fmt"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/orphan"
)

// replaceUnreadable sets a database aside that cannot be read, and so not be repaired in place, and writes another file.
func (d *database) replaceUnreadable(content *keystate.Database, cause error) error {
	r := d.replicator
	e, _ := d.entry()
	orphans := orphan.Find(r.config.Pattern, r.matcher, func(yield func(keystate.Name, ledger.Entry) bool) { yield(d.name, e) })
	if err := d.moveAside(d.path, cause.Error()); err != nil {
		r.warnInPlace(d.path, fmt.Sprintf("%v, and it cannot be set aside: %v", cause, err), "check the disk, and stop this node")
		return cause
	}
	r.mu.Lock()
	r.orphans = append(r.orphans, orphans...)
	r.mu.Unlock()
	return d.create(content, pageSet{all: true})
}

// moveAside renames the damaged files at a path without reading them, and tells the operator.
func (d *database) moveAside(path, reason string) error {
	r, loss := d.replicator, d.loss(api.FileDamaged, reason, remedyDamage)
	if err := r.aside.Move(path, loss); err != nil {
		return err
	}
	r.config.Warn(*loss)
	return nil
}

// warnLost tells the operator of damage that has left nothing to keep.
func (r *Replicator) warnLost(path, reason string) {
	r.audits.ReportVanished(audit.Loser{Path: path, Name: strings.TrimPrefix(path, r.matcher.Root())}, reason)
}
