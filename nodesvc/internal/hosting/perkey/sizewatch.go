package perkey

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/largekey"
	"github.com/stead-io/stead/internal/margin"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keylog"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
)

const (
	sizeInterval = 2 * time.Second
	// The watch rests sizeRestShare times as long as it has read the sizes of keys, and at most for sizeRestMax.
	sizeRestShare = 100
	sizeRestMax   = 5 * time.Minute
	// incidentSpan is for how long a refusal or a kill is reported whose cause has passed by itself.
	incidentSpan = time.Minute
)

// sizeWatch finds the keys that approach their margins, and tells the operator of these and of all other largeKeys.
type sizeWatch struct {
	config  *Config
	life    *lifetime
	dirs    *keydir.Host
	logs    *keylog.Book
	margins *margins
	large   *largeKeys
}

func (w *sizeWatch) run() {
	for due := time.Now(); pace.Sleep(w.life.open, pace.Align(sizeInterval)) == nil; {
		began := time.Now()
		isDue := began.After(due)
		if isDue {
			w.search()
		}
		for key, known := range w.large.all() {
			isNews := known.shown.State != known.state || known.limits != w.config.Node.Restrictions.RuleOf([]byte(key)).Limits
			if isDue || isNews {
				w.review([]byte(key), known)
			}
		}
		if isDue {
			due = time.Now().Add(min(sizeRestShare*time.Since(began), sizeRestMax))
		}
	}
}

// search adds the keys that are near their margins, also those that sleep. It reads nothing while all disks have room.
func (w *sizeWatch) search() {
	isShort := func(s supply) bool { return s.Worst(0) >= margin.Near }
	own := w.margins.ownSupplies()
	isOtherShort := func(disk api.ShortDisk) bool { return isShort(supply{Space: spaceOf(disk)}) }
	haveAllRoom := !slices.ContainsFunc(own, isShort) && !slices.ContainsFunc(w.config.Node.Membership.ShortDisks(), isOtherShort)
	if own == nil || haveAllRoom {
		return
	}
	for number := range w.config.Node.View().Table.Bits.Slots() {
		slot := api.Slot(number)
		if w.life.open.Err() == nil && w.config.Node.Owns(slot) && slices.ContainsFunc(w.margins.withFollowers(own, slot), isShort) {
			w.searchSlot(slot)
		}
	}
}

func (w *sizeWatch) searchSlot(slot api.Slot) {
	var keys [][]byte
	for state, err := range w.config.Store.Keys(slot) {
		if err == nil { // otherwise the slot has just gone, or the node is about to fail
			keys = append(keys, slices.Clone(state.Key))
		}
	}
	for _, key := range keys {
		if short := w.shortageOf(slot, key); short != nil {
			w.large.note(slot, key, short.incident())
		}
	}
}

// shortageOf returns nil unless a key is near its margin without any write.
func (w *sizeWatch) shortageOf(slot api.Slot, key []byte) *shortage {
	return w.margins.find(slot, key, keydir.Growth{}, 0, margin.Near)
}

// review describes a key again, or takes it out of the list.
func (w *sizeWatch) review(key []byte, known largeKey) {
	shown, exists := w.describe(known.slot, key)
	if !exists {
		w.large.forget(key)
		return
	}
	limits, short := w.config.Node.Restrictions.RuleOf(key).Limits, w.shortageOf(known.slot, key)
	hasChanged := shown.Bytes < known.shown.Bytes || limits != known.limits
	wasHelped := hasChanged && known.shownAt.After(known.at)
	isAtLimit := known.cause == api.SizeCauseLimit && limits.Bytes > 0 && shown.Bytes >= limits.Bytes
	current := known.incident
	switch {
	case isAtLimit:
	case known.isRecentWrite() && !wasHelped:
		shown.ByOneWrite = short == nil
	case short != nil:
		current = short.incident()
	default:
		w.large.forget(key)
		return
	}

	shown.State, shown.Cause, shown.Reason = current.state, current.cause, current.reason
	if shown.State.Severity() > known.logged.Severity() {
		known.logged = shown.State
		w.log(known.slot, key, shown)
	}
	w.large.change(string(key), func(now *largeKey) {
		now.shown, now.limits, now.logged = shown, limits, known.logged
		now.shownAt, now.isAtMargin = time.Now(), short != nil
		if now.at.Equal(known.at) {
			now.incident = current
		}
	})
}

// describe returns the size and the files of a key, if this node serves it and it has a directory.
func (w *sizeWatch) describe(slot api.Slot, key []byte) (shown api.LargeKey, exists bool) {
	version, _ := w.config.Store.DirectoryVersion(slot, key) // after an error, the store has failed
	if version == 0 || !w.config.Node.Owns(slot) {
		return shown, false
	}
	stored, err := w.dirs.Local.Stored(slot, key)
	if err != nil {
		return shown, false
	}
	defer stored.Close()
	shown = stored.Index.Weigh()
	shown.Key, shown.Bytes = api.EncodeKey(key), w.margins.sizeOf(slot, key, false)
	return shown, true
}

func (w *sizeWatch) log(slot api.Slot, key []byte, shown api.LargeKey) {
	finding, remedy := largekey.Finding(shown), largekey.Remedy(shown)
	w.logs.Add(slot, key, api.KeyLogLine{Event: api.KeyLogSize, Text: "stead: the key " + finding + "; " + remedy})
	w.config.Logger.Warn("a key takes too much room", "key", string(key), "finding", finding, "remedy", remedy)
}
