package nodeslots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// Repairer is a part of the node that repairs its files when it is opened.
type Repairer interface {
	// Damage returns the directory in which the part keeps damaged files, if any, and the damage that it has found when it was opened.
	Damage() (kept string, cause error)
}

// Repairs follows the repairs of a start until all slots are whole.
type Repairs struct {
	engine  CheckedEngine
	kept    []string // directories that exist
	latest  []api.Repair
	isWhole bool // no slot is damaged: that lasts until the process ends
}

// NoteRepairs records what the parts have repaired, unless the last process has recorded it when it found the damage.
func NoteRepairs(opened *Opened, service replication.Service, dir *datadir.Dir, logger *slog.Logger) (*Repairs, error) {
	if opened.Checks == nil || dir.Path == "" {
		return &Repairs{isWhole: true}, nil
	}
	repairs, parts := &Repairs{engine: opened.Checks.Engine}, []any{opened.Log, service}
	if opened.Alarms != nil {
		parts = append(parts, opened.Alarms.Store)
	}
	first := dir.Damage
	for _, part := range append(parts, opened.Engine) {
		if part, ok := part.(Repairer); ok {
			kept, damage := part.Damage()
			if _, err := os.Stat(kept); err == nil {
				repairs.kept = append(repairs.kept, kept)
			}
			if damage != nil && (dir.HadLog || !errors.Is(damage, scrub.ErrCreated)) {
				logger.Warn("the node has found damage, and has kept what is whole; see stead doctor", "damage", damage)
				first = cmp.Or(first, damage)
			}
		}
	}
	if first != nil && !dir.IsSuspect() {
		if err := dir.CountRepair(first); err != nil {
			return nil, fmt.Errorf("%w; %w", first, err)
		}
	}
	repairs.latest = dir.Repairs()
	return repairs, dir.SetHasLog(true)
}

// Report adds the repairs to a report. Once all slots are whole, it removes the damaged files.
func (r *Repairs) Report(to *api.StoreReport) {
	to.Repairs = r.latest
	if r.isWhole {
		return
	}
	to.DamagedSlots = r.engine.DamagedSlots()
	if to.DamagedCount = len(to.DamagedSlots); to.DamagedCount == 0 {
		r.isWhole = r.removeKept() == nil
	}
}

// Recent returns the number of repairs that count for repairsMax.
func (r *Repairs) Recent() (count int) {
	for _, repair := range r.latest {
		if time.Since(repair.Time) < datadir.RepairsSpan {
			count++
		}
	}
	return count
}

func (r *Repairs) removeKept() (err error) {
	for _, dir := range r.kept {
		err = errors.Join(err, os.RemoveAll(dir), durable.SyncNames(filepath.Dir(dir)))
	}
	return err
}

// Erasing returns a node.Hooks.EraseFiles that also removes all damaged files: any of them may have bytes of the key.
func (r *Repairs) Erasing(files func(context.Context, api.Slot, []byte) error) func(context.Context, api.Slot, []byte) error {
	return func(ctx context.Context, slot api.Slot, key []byte) error {
		if err := r.removeKept(); err != nil || files == nil {
			return err
		}
		return files(ctx, slot, key)
	}
}

// FindDamage returns the error of a part of the node that has found damage, or nil.
func FindDamage(slots *Slots, life *lifecycle.Lifecycle) error {
	parts := []any{life.Failure, slots.Service}
	if opened := slots.Opened.Load(); opened != nil {
		parts = append(parts, opened.Log, opened.Engine)
		if opened.Alarms != nil {
			parts = append(parts, opened.Alarms.Store)
		}
	}
	for _, part := range parts {
		if failing, ok := part.(interface{ Err() error }); ok && slotlog.IsDamaged(failing.Err()) {
			return failing.Err()
		}
	}
	return nil
}
