package drill

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// What a sample has.
const (
	sampleMax = 100 // keys
	liveMax   = 90  // of these are from the node's list. The others are from the archive's, since the node may lack a key
	recentMax = 30  // of those were written last
	wholeMax  = 8   // slots that are archived as a whole

	// Listing the archive may take a request for each key, so a sample looks at few.
	listedSlotsMax = 64
	listedKeysMax  = 200
)

// lister finds the keys to compare. Its errors are problems of the drill, and it returns the keys that it has found nevertheless.
type lister struct {
	*Drill
	reader  *archive.Reader
	release func()
}

func (l *lister) open(ctx context.Context) error {
	reader, release, err := l.read(ctx, func(slot api.Slot, _ []byte) bool { return l.Node.Serves(slot) })
	if err == nil {
		l.close()
		l.reader, l.release = reader, release
	}
	return err
}

func (l *lister) close() {
	if l.release != nil {
		l.release()
	}
}

// all returns the keys that the node or the archive has of a slot.
func (l *lister) all(ctx context.Context, slot api.Slot) []Key {
	keys := make(map[Key]bool)
	if l.IsWhole {
		keys[Key{Slot: slot}] = true
	}
	l.eachLive(slot, func(key Key) { keys[Key{Slot: slot, Name: key.Name}] = true })
	for _, key := range l.archived(ctx, slot, -1) {
		keys[key] = true
	}
	return slices.Collect(maps.Keys(keys))
}

func (l *lister) sample(ctx context.Context) []Key {
	slots := slices.Clone(l.Slots)
	rand.Shuffle(len(slots), func(i, j int) { slots[i], slots[j] = slots[j], slots[i] })
	keys := make(map[Key]bool)
	add := func(limit int, more ...Key) {
		for i := 0; i < len(more) && len(keys) < limit; i++ {
			keys[Key{Slot: more[i].Slot, Name: more[i].Name}] = true
		}
	}
	for i := 0; l.IsWhole && i < len(slots); i++ {
		add(wholeMax, Key{Slot: slots[i]})
	}
	add(liveMax, l.liveSample(ctx)...)
	for i, left := 0, listedKeysMax; i < min(len(slots), listedSlotsMax) && left > 0 && len(keys) < sampleMax; i++ {
		found := l.archived(ctx, slots[i], left)
		rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
		add(sampleMax, found...)
		left -= len(found)
	}
	return slices.Collect(maps.Keys(keys))
}

// liveSample returns the keys that were written last, and then random ones.
func (l *lister) liveSample(ctx context.Context) []Key {
	var recent, random []Key
	seen := 0
	for i := 0; i < len(l.Slots) && ctx.Err() == nil; i++ {
		l.eachLive(l.Slots[i], func(key Key) {
			if seen++; len(random) < liveMax {
				random = append(random, key)
			} else if at := rand.N(seen); at < liveMax {
				random[at] = key
			}
			at, _ := slices.BinarySearchFunc(recent, key, func(a, b Key) int { return b.Written.Compare(a.Written) })
			if at < recentMax && !key.Written.IsZero() {
				recent = slices.Insert(recent[:min(len(recent), recentMax-1)], at, key)
			}
		})
	}
	rand.Shuffle(len(random), func(i, j int) { random[i], random[j] = random[j], random[i] })
	return append(recent, random...)
}

func (l *lister) eachLive(slot api.Slot, each func(Key)) {
	for key, err := range l.Node.Keys(slot) {
		if err != nil {
			l.fail(fmt.Errorf("cannot list the keys of slot %d: %w", slot, err))
			return
		}
		each(key)
	}
}

// archived returns the first keys that the archive has of a slot, or all if limit is negative.
func (l *lister) archived(ctx context.Context, slot api.Slot, limit int) []Key {
	keys, err := l.readKeys(ctx, slot, limit)
	if errors.Is(err, archive.ErrMissing) && l.open(ctx) == nil {
		keys, err = l.readKeys(ctx, slot, limit)
	}
	if isUnusable(err) {
		l.differs(Key{Slot: slot}, err.Error())
	} else if err != nil {
		l.fail(err)
	}
	return keys
}

func (l *lister) readKeys(ctx context.Context, slot api.Slot, limit int) (keys []Key, err error) {
	for key, err := range l.reader.Keys(ctx, slot) {
		if err != nil || len(keys) == limit {
			return keys, err
		}
		if len(key) > 0 {
			keys = append(keys, Key{Slot: slot, Name: string(key)})
		}
	}
	return keys, nil
}
