package slotlog

import (
	"context"
	"errors"
	"io"
	"strconv"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/scrub"
	"github.com/stead-io/stead/nodesvc/sticky"
)

// IsDamaged reports whether an error of a Pebble database, this log's or another, says that its files are damaged, or an error of a
// saved state says so.
func IsDamaged(err error) bool {
	return errors.Is(err, sticky.ErrDamaged) || errors.Is(err, ErrDamaged) || pebble.IsCorruptionError(err)
}

// VerifyFiles implements replication.Verifier, for the records and the saved states. The store fails if a file is damaged.
func (d *diskStore) VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) error {
	if err := d.files.Verify(ctx, part, parts, pace); err != nil {
		return err
	}
	names, err := d.fs.List(d.join(statesDir))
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
