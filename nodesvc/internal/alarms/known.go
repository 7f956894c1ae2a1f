package alarms

import (
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// knownSlots has in memory what is known of each slot's alarms, and wakes the runner when the next one is due at another time.
type knownSlots struct {
	used usedSlots
	wake atomic.Pointer[func(api.Slot, moment)] // called when a slot may have to be looked at, at a time; nil: never

	mu    sync.RWMutex
	infos []slotInfo // by slot
}

// slotInfo is what a Store knows of a slot without reading.
type slotInfo struct {
	position replication.AlarmsPosition // zero: there has been no record of alarms
	totals   totals
	first    string // the first database key of firstPart; empty: there is none
}

// next returns when an alarm is due next; 0: never.
func (i slotInfo) next() moment {
	if i.first == "" {
		return 0
	}
	return readMoment([]byte(i.first[1:]))
}

func (k *knownSlots) info(slot api.Slot) slotInfo {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.infos[slot]
}

// learnAll finds out when the next alarm of a slot is due, and updates what is known of the slot.
func (k *knownSlots) learnAll(slots slotstore.Store, slot api.Slot, header slotstore.Header) error {
	first, err := firstFrom(slots.Slot(slot), []byte{firstPart})
	if err == nil {
		k.learn(slot, header, first)
	}
	return err
}

// learn updates what is known of a slot.
func (k *knownSlots) learn(slot api.Slot, header slotstore.Header, first string) {
	info := slotInfo{position: readPosition(header), totals: readTotals(header.User), first: first}
	k.mu.Lock()
	isSame := k.infos[slot].next() == info.next() && k.infos[slot].totals.paused == info.totals.paused
	isFirst := k.infos[slot].position == replication.AlarmsPosition{}
	k.infos[slot] = info
	k.mu.Unlock()
	if isFirst {
		k.used.add(slot)
	}
	if !isSame {
		k.wakeForNext(slot)
	}
}

func (k *knownSlots) forget(slot api.Slot) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.infos[slot] = slotInfo{}
}

// wakeAt has the runner look at a slot at a time, unless that is 0 or the slot is paused.
func (k *knownSlots) wakeAt(slot api.Slot, at moment) {
	if wake := k.wake.Load(); wake != nil && at != 0 && !k.info(slot).totals.paused {
		(*wake)(slot, at)
	}
}

// wakeForNext has the runner look at a slot when its next alarm is due.
func (k *knownSlots) wakeForNext(slot api.Slot) { k.wakeAt(slot, k.info(slot).next()) }

// firstFrom returns the first database key of firstPart that is not before from; empty: there is none. The database has to go past all
// that was deleted after from.
func firstFrom(slot slotstore.Reader, from []byte) (first string, err error) {
	for found, err := range slot.Range(from, []byte{firstPart + 1}) {
		return string(found.Key), err
	}
	return "", nil
}
