package shipper

import (
	"slices"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// subject is what has an image: a part of a key, or the state of a whole slot.
type subject struct {
	slot api.Slot
	part archive.Part
	key  string
}

// base is a line that this node has begun. The recordUploader uploads its Begin, and then passes it to the imageUploader.
type base struct {
	begin   archive.Begin
	isBegun bool // the bucket has the Begin; only the recordUploader uses it

	left   []subject // whose images are yet to be taken
	chunks uint64    // so far

	isUploaded  atomic.Bool // the bucket has its Complete
	isAbandoned atomic.Bool
}

// list finds what has an image, while no record of the slot is applied.
func (b *base) list(config Config) error {
	slot := b.begin.Slot
	for _, part := range []archive.Part{archive.State, archive.Alarms} {
		keys := config.keysOf(part)
		if keys == nil {
			b.left = append(b.left, subject{slot: slot, part: part})
			continue
		}
		for key, err := range keys.Keys(slot) {
			if err != nil {
				return err
			}
			if len(key) > 0 { // the empty key stands for the slot
				b.left = append(b.left, subject{slot, part, string(key)})
			}
		}
	}
	return nil
}

// addLocked adds the keys that are being updated. One without state may have a part of its first change, which later records complete.
func (b *base) addLocked(keys []string) {
	for _, key := range keys {
		if locked := (subject{b.begin.Slot, archive.State, key}); !b.begin.Whole && key != "" && !slices.Contains(b.left, locked) {
			b.left = append(b.left, locked)
		}
	}
}
