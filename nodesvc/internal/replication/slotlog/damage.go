package slotlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// IsDamaged reports whether an error of a Pebble database, this log's or another, says that its files are damaged, or an error of a
// saved state says so.
func IsDamaged(err error) bool {
	return errors.Is(err, sticky.ErrDamaged) || errors.Is(err, ErrDamaged) || pebble.IsCorruptionError(err)
}

func schemaOf(options DiskOptions) scrub.Schema {
	return scrub.Schema{
		SlotPrefixes: []byte{recordKeys, metaKeys}, Slots: cmp.Or(options.Slots, 1<<16), LayoutKey: layoutKey, Layout: []byte(storeLayout),
		NamesSlots: true, MustExist: options.MustExist, Lose: markDamaged,
		// Without its mark the store counts as an older disk: it leads only after its logs were compared with the others.
		Doubt: func(db *pebble.DB) error { return db.Delete(markKey, pebble.Sync) },
	}
}

// markDamaged sets Meta.IsDamaged for slots.
func markDamaged(db *pebble.DB, slots []api.Slot) error {
	for _, slot := range slots {
		var meta Meta
		if value, closer, err := db.Get(metaKey(slot)); err == nil {
			meta, _ = readMeta(value) // what is malformed is lost, too
			_ = closer.Close()
		}
		meta.IsDamaged = true
		if err := db.Set(metaKey(slot), appendMeta(nil, &meta), pebble.NoSync); err != nil {
			return err
		}
	}
	return nil
}

// Damage returns the directory in which repairs keep damaged files, which need not exist, and why OpenDisk has repaired or created the
// log, if it has.
func (d *diskStore) Damage() (kept string, cause error) { return d.files.Damage() }

// SetStateAside moves the saved state of a slot to the damaged files that a store on disk keeps, if it is damaged. It returns the damage
// then, and otherwise nil.
func SetStateAside(store Store, slot api.Slot) (damage error) {
	d, isOnDisk := store.(*diskStore)
	if !isOnDisk {
		return nil
	}
	if damage = scrub.ReadError(d.verifyState(slot, func(int) error { return nil })); !IsDamaged(damage) {
		return nil
	}
	kept, _ := d.Damage()
	if d.fs.MkdirAll(kept, 0o700) != nil || d.fs.Rename(d.statePath(slot), d.fs.PathJoin(kept, fmt.Sprint("state-", slot))) != nil {
		return nil
	}
	return damage
}

// VerifyFiles implements replication.Verifier, for the records and the saved states. The store fails if a file is damaged.
func (d *diskStore) VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) error {
	if err := d.files.Verify(ctx, part, parts, pace); err != nil {
		return err
	}
	names, err := d.fs.List(d.join(statesDir))
	if err == nil {
		err = d.disk.verifyBlobs(part, parts, pace)
	}
	for _, name := range names {
		if slot, notSlot := strconv.Atoi(name); err == nil && notSlot == nil && slot%parts == part {
			err = scrub.ReadError(d.verifyState(api.Slot(slot), pace))
		}
	}
	if IsDamaged(err) {
		d.Set(err)
	}
	return err
}

func (d *diskStore) verifyState(slot api.Slot, pace func(bytes int) error) error {
	const step = 64 << 10 // bytes
	_, _, state, err := d.State(slot)
	if err == nil {
		defer state.Close()
	}
	for read := int64(0); err == nil; {
		if read, err = io.CopyN(io.Discard, state, step); err == nil {
			err = pace(int(read))
		}
	}
	if err == io.EOF { // the end of the state, or it was deleted
		return nil
	}
	return err
}
