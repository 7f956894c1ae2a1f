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
	// growthFactor is how many times its size the records of a key exceed before it gets another image. Those of a new key have about its
	// size, and an image would repeat them.
	growthFactor = 2
	// growthKeysMax is for how many keys records are counted. Beyond that, those with few are forgotten.
	growthKeysMax = 1 << 16
	// idleLooks is after how many rounds without records a key counts as idle.
	idleLooks = 100
	// wholeImagesPerKeep is how often a slot that is written gets an image within the retention, at least: its records expire only so.
	wholeImagesPerKeep = 8
)

// growth counts the records of keys since their last images, so that a restore need not replay much more than twice the key's size.
type growth struct {
	session *session
	keys    map[subject]*grown
	looked  time.Time // for keys that are due
}

type grown struct {
	bytes int64
	since time.Time
	// looks is how often requestImages has seen these bytes. Only the first look reads the key's size.
	looks int
}

// dueImage is an image that growth has asked for, and the bytes of the records that are its reason.
type dueImage struct {
	subject
	bytes int64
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
		g.count(subject{slot, r.Part, string(key)}, int64(recordOverhead+len(r.Data)), now)
	}
}

func (g *growth) count(of subject, bytes int64, now time.Time) {
	counted := g.keys[of]
	if counted == nil {
		g.makeRoom()
		counted = &grown{since: now}
		g.keys[of] = counted
	}
	counted.bytes, counted.looks = counted.bytes+bytes, 0
}

// makeRoom forgets at least a quarter of the keys if the table is full, idle ones and those with the fewest bytes first. It keeps whole slots.
func (g *growth) makeRoom() {
	if len(g.keys) < growthKeysMax+g.session.Slots {
		return
	}
	for least := int64(4 * recordOverhead); len(g.keys) > growthKeysMax*3/4+g.session.Slots; least *= 2 {
		maps.DeleteFunc(g.keys, func(of subject, counted *grown) bool {
			return of.key != "" && (counted.bytes < least || counted.looks > idleLooks)
		})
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
	for _, image := range s.images.takeDeclined() {
		g.count(image.subject, image.bytes, now)
	}
	var due []dueImage
	ageMax := time.Duration(s.order.Load().Keep) / wholeImagesPerKeep
	for of, counted := range g.keys {
		if counted.looks++; of.key == "" && now.Sub(counted.since) >= ageMax || counted.looks == 1 && s.hasOutgrown(of, counted.bytes) {
			due = append(due, dueImage{of, counted.bytes})
			delete(g.keys, of)
		}
	}
	s.images.add(nil, due)
}

// hasOutgrown reports whether so many bytes of records are worth an image.
func (s *session) hasOutgrown(of subject, bytes int64) bool {
	return bytes > growthMin && bytes > growthFactor*s.sizeOf(of)
}

func (s *session) sizeOf(of subject) int64 {
	if keys := s.keysOf(of.part); keys != nil {
		return keys.Size(of.slot, []byte(of.key))
	}
	return max(s.Log.SlotSize(of.slot), s.images.slotSizes[of.slot].Load())
}
