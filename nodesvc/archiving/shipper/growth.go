package shipper

import (
	"maps"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

const (
	// growthMin is how many bytes of records a key has at least before it gets another image.
	growthMin = 1 << 20
	// growthKeysMax is for how many keys records are counted. Beyond that, those with few are forgotten.
	growthKeysMax = 1 << 16
	// wholeImagesPerKeep is how often a slot that is written gets an image within the retention, at least: its records expire only so.
	wholeImagesPerKeep = 8
)

// growth counts the records of keys since their last images, so that a restore need not replay much more than the key's size.
type growth struct {
	session *session
	keys    map[subject]*grown
	looked  time.Time // for keys that are due
}

type grown struct {
	bytes int64
	since time.Time
}

func newGrowth(s *session) growth {
	return growth{session: s, keys: make(map[subject]*grown), looked: time.Now()}
}

func (g *growth) add(slot api.Slot, records []archive.Record, now time.Time) {
	for i := range records {
		r := &records[i]
		if r.Effect != archive.Changes {
			continue
		}
		key := r.Key
		if g.session.keysOf(r.Part) == nil {
			key = nil
		}
		counted := g.keys[subject{slot, r.Part, string(key)}]
		if counted == nil {
			g.makeRoom()
			counted = &grown{since: now}
			g.keys[subject{slot, r.Part, string(key)}] = counted
		}
		counted.bytes += int64(recordOverhead + len(r.Data))
	}
}

// makeRoom forgets at least a quarter of the keys if the table is full, those with the fewest bytes first. It keeps whole slots.
func (g *growth) makeRoom() {
	if len(g.keys) < growthKeysMax+g.session.Slots {
		return
	}
	for least := int64(4 * recordOverhead); len(g.keys) > growthKeysMax*3/4+g.session.Slots; least *= 2 {
		maps.DeleteFunc(g.keys, func(of subject, counted *grown) bool { return of.key != "" && counted.bytes < least })
	}
}

// forget is called when a slot begins a line. It leaves single keys, which at worst get an image too early.
func (g *growth) forget(slot api.Slot) { delete(g.keys, subject{slot: slot}) }

// requestImages has the images taken that are due, once in a round.
func (g *growth) requestImages(now time.Time) {
	s := g.session
	if now.Sub(g.looked) < s.round() || s.images.queuedKeys.Load() > queuedKeysMax {
		return
	}
	g.looked = now
	var due []subject
	ageMax := time.Duration(s.order.Load().Keep) / wholeImagesPerKeep
	for of, counted := range g.keys {
		if of.key == "" && now.Sub(counted.since) >= ageMax || counted.bytes > growthMin && counted.bytes > g.sizeOf(of) {
			due = append(due, of)
			delete(g.keys, of)
		}
	}
	s.images.add(nil, due)
}

func (g *growth) sizeOf(of subject) int64 {
	if keys := g.session.keysOf(of.part); keys != nil {
		return keys.Size(of.slot, []byte(of.key))
	}
	return max(g.session.Log.SlotSize(of.slot), g.session.images.slotSizes[of.slot].Load())
}
