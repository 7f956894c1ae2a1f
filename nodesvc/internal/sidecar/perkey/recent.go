package perkey

import (
	"container/list"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
	"github.com/stead-io/stead/nodesvc/keystate"
)

// Limits of the memory for the last lines of programs, in bytes.
const (
	recentOfKeyMax = 256 << 10
	recentMax      = 32 << 20 // of all keys; those that have been silent for longest are forgotten
	lineCost       = 64       // beside its text
	recentCost     = 256      // of a key, beside its name and lines
)

// recentOutput has the last lines and the number of crashes of keys. It outlasts their programs.
type recentOutput struct {
	mu     sync.Mutex
	bySlot map[api.Slot]map[string]*recent
	byUse  list.List // of *recent, the one that has written last at the back
	bytes  int
}

// recent is what is kept of one key.
type recent struct {
	slot    api.Slot
	key     string
	element *list.Element
	tag     uint64 // is random, so that a cursor fits no other node or later process
	lines   []api.KeyLogLine
	count   int64 // of all lines so far
	bytes   int   // of lines
	crashes int

	windowEnd time.Time
	inWindow  int // lines
}

// addLine returns how many lines the key has written in this outputWindow.
func (o *recentOutput) addLine(slot api.Slot, key []byte, text string) (inWindow int) {
	o.change(slot, key, func(r *recent) {
		if now := time.Now(); now.After(r.windowEnd) {
			r.windowEnd, r.inWindow = now.Add(outputWindow), 0
		}
		r.inWindow++
		inWindow = r.inWindow
		r.lines = append(r.lines, api.KeyLogLine{Time: time.Now().UTC(), Text: text})
		r.count++
		for r.bytes += lineCost + len(text); r.bytes > recentOfKeyMax || len(r.lines) > api.KeyLogLinesMax; r.lines = r.lines[1:] {
			r.bytes -= lineCost + len(r.lines[0].Text)
			r.lines[0] = api.KeyLogLine{}
		}
	})
	return inWindow
}

func (o *recentOutput) addCrash(slot api.Slot, key []byte) {
	o.change(slot, key, func(r *recent) { r.crashes++ })
}

// change changes what is kept of a key, and makes room for it.
func (o *recentOutput) change(slot api.Slot, key []byte, do func(*recent)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.bySlot[slot][string(key)]
	if r == nil {
		r = &recent{slot: slot, key: string(key), tag: rand.Uint64()}
		if o.bySlot[slot] == nil {
			o.bySlot[slot] = make(map[string]*recent)
		}
		o.bySlot[slot][r.key], r.element = r, o.byUse.PushBack(r)
		o.bytes += recentCost + len(key)
	}
	o.byUse.MoveToBack(r.element)
	o.bytes -= r.bytes
	do(r)
	for o.bytes += r.bytes; o.bytes > recentMax; {
		o.remove(o.byUse.Front().Value.(*recent))
	}
}

// remove forgets a key. The recentOutput is locked.
func (o *recentOutput) remove(r *recent) {
	delete(o.bySlot[r.slot], r.key)
	o.byUse.Remove(r.element)
	o.bytes -= recentCost + len(r.key) + r.bytes
}

// forgetWith forgets what a store deletes. It does so on all replicas, since each may have served the key.
func (o *recentOutput) forgetWith(store *keystate.Store) {
	store.OnDelete(o.forget)
	store.OnApply(func(name keystate.Name, _ []uint32) {
		if name.Key == nil {
			o.forget(name.Slot, nil)
		}
	})
}

// forget forgets a key, or with nil all keys of a slot.
func (o *recentOutput) forget(slot api.Slot, key []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.bySlot[slot][string(key)]; r != nil {
		o.remove(r)
	} else if key == nil {
		for _, r := range o.bySlot[slot] {
			o.remove(r)
		}
	}
}

// since returns the last lines that follow a cursor, at most limit. Any text that is no cursor of the key stands for its beginning.
func (o *recentOutput) since(slot api.Slot, key []byte, after string, limit int) api.KeyLog {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.bySlot[slot][string(key)]
	if r == nil {
		r = &recent{}
	}
	log := api.KeyLog{Next: fmt.Sprintf("%x-%d", r.tag, r.count)}
	count := int64(min(limit, len(r.lines)))
	var tag uint64
	var seen int64
	if _, err := fmt.Sscanf(after, "%x-%d", &tag, &seen); err == nil && tag == r.tag && 0 <= seen && seen <= r.count {
		count = min(count, r.count-seen)
		log.Dropped = r.count - seen - count
	}
	log.Lines = append([]api.KeyLogLine{}, r.lines[len(r.lines)-int(count):]...)
	return log
}

func (o *recentOutput) crashesOf(slot api.Slot, key []byte) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.bySlot[slot][string(key)]; r != nil {
		return r.crashes
	}
	return 0
}

// Output returns the last lines that a key's programs have written on this node, at most limit. after is Next of an earlier result, or empty.
func (k *Keeper) Output(slot api.Slot, key []byte, after string, limit int) api.KeyLog {
	return k.recent.since(slot, key, after, limit)
}

// Process describes a key's program. It does not wake the key.
func (k *Keeper) Process(slot api.Slot, key []byte) api.KeyProcess {
	p := api.KeyProcess{Crashes: k.recent.crashesOf(slot, key)}
	var running *process.Process
	k.mu.Lock()
	if a := k.activations[string(key)]; a != nil && a.serves && a.alive != nil {
		running, p.Started = a.alive, a.started.UTC()
	}
	k.mu.Unlock()
	if running != nil {
		used := running.Usage(0)
		p.Awake, p.PID, p.MemoryBytes, p.Processes = true, running.PID(), used.Memory, used.Processes
	}
	return p
}
