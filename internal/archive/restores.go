package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// The request id of a restore has this prefix, and then a nonce and a signature of this many bytes each, in hex.
const (
	restorePrefix   = "restore-"
	restorePartSize = 6
)

// ForRestores returns a key that signs the ids of restores with a cluster's hash key, which outlasts a rotation. It also knows those of k.
func (k Key) ForRestores(cluster api.Settings) Key {
	return Key{secret: sha256.Sum256([]byte("restore ids " + cluster.HashKey)), others: new(k.all())}
}

// RestoreID returns a request id for a restore that writes to a key. Each seed gives another one. Clients choose the ids of their
// requests, but cannot make one of these.
func (k Key) RestoreID(key []byte, seed string) string {
	return k.signRestore(key, hex.EncodeToString(k.derive([]byte(seed), "restore nonce", restorePartSize)))
}

// IsRestoreID reports whether RestoreID has made an id for a key.
func (k Key) IsRestoreID(key []byte, id string) bool {
	rest, hasPrefix := strings.CutPrefix(id, restorePrefix)
	return hasPrefix && len(rest) == 4*restorePartSize &&
		slices.ContainsFunc(k.all(), func(signer Key) bool { return id == signer.signRestore(key, rest[:2*restorePartSize]) })
}

func (k Key) signRestore(key []byte, nonce string) string {
	return restorePrefix + nonce + hex.EncodeToString(k.derive(append([]byte(nonce), key...), "restore", restorePartSize))
}

// Knows reports whether the archive has an image or a record of a key. A deletion does not count: a key that never existed gets one too.
func (r *Reader) Knows(ctx context.Context, slot api.Slot, key []byte) (bool, error) {
	for _, l := range r.lines(slot) {
		for e, err := range r.envelopes(ctx, slot, key, l.ID) {
			if err != nil || !e.deletes && !e.continues && !e.isAbsent {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// Precedes reports whether a point is before a position in the slot's log.
func (r *Reader) Precedes(slot api.Slot, at Point, position api.LogPosition) bool {
	l := r.lines(slot).find(at.Line)
	return l != nil && l.ID.Epoch <= position.Epoch && (max(l.ID.Epoch, l.End.Epoch) < position.Epoch || at.Seq < position.Seq)
}

// ErasedAt returns when a key was erased, or zero.
func (c *Catalog) ErasedAt(slot api.Slot, key []byte) time.Time {
	erased, _ := c.erasureOf(slot, key)
	return erased.Time
}

// Span returns the first moment to which the keys of a slot can return, and the gaps that follow. earliest is zero if there is none.
func (r *Reader) Span(slot api.Slot) (earliest time.Time, gaps []api.ArchiveGap) {
	ls := r.lines(slot)
	first := ls.at(slices.IndexFunc(ls, func(l Line) bool { return l.IsComplete }))
	if first == nil {
		return time.Time{}, nil
	}
	if earliest = first.Began; earliest.Before(r.catalog.Horizon) {
		earliest = r.catalog.Horizon
	}
	return earliest, slices.DeleteFunc(ls.gaps(slot), func(gap api.ArchiveGap) bool { return gap.To.Before(earliest) })
}
