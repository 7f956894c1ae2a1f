package httpapi

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
)

// limitInUse returns a node's report about its slots in use, without what is invalid in it, and with the leader's own advice.
func limitInUse(use *api.SlotsInUse) *api.SlotsInUse {
	if use == nil || use.Slots <= 0 {
		return nil
	}
	if use.Oldest != nil {
		if _, err := api.DecodeKey(use.Oldest.Key); err != nil {
			use.Oldest = nil
		}
	}
	use.Next = howToEnd(use.Oldest)
	return use
}

// slotsInUse returns the slots of a running change that wait until they are idle, or nil. Nodes do not report which change a slot moves
// for, so each node counts with at most as many slots as it has yet to give up for this change.
func (p *progressReporter) slotsInUse(id api.ChangeID, now time.Time) *api.SlotsInUse {
	state := p.replica.State()
	var sum api.SlotsInUse
	for index, left := range slotsLeft(state, id) {
		moves := p.beats.MovesOf(state.Nodes.At(index).Registration.ID, now)
		if moves == nil || moves.InUse == nil {
			continue
		}
		use := *moves.InUse
		use.Slots = min(use.Slots, left)
		if use.Oldest != nil && !movesFor(state, use.Oldest.Slot, id) {
			use.Oldest = nil
		}
		sum.Add(use)
	}
	if sum.Slots == 0 {
		return nil
	}
	sum.Next = wayOut(sum.Oldest, id)
	return &sum
}

// slotsLeft counts, by their primaries, the slots that a change has yet to move.
func slotsLeft(state *fsm.State, id api.ChangeID) map[ring.NodeIndex]int {
	left := make(map[ring.NodeIndex]int)
	if state.Settings.State != api.StateHooks {
		return left
	}
	for number := range state.Slots.Count() {
		if slot := api.Slot(number); movesFor(state, slot, id) {
			left[state.Slots.At(slot).Primary]++
		}
	}
	return left
}

// movesFor reports whether a change wants a slot on another node than its primary.
func movesFor(state *fsm.State, number api.Slot, id api.ChangeID) bool {
	if int(number) >= state.Slots.Count() {
		return false
	}
	slot := state.Slots.At(number)
	if slot.WantedBy != id || state.Nodes.At(slot.Primary) == nil {
		return false
	}
	wanted := state.Slots.Wanted(number)
	return len(wanted) > 0 && wanted[0] != slot.Primary
}

// wayOut says what to do about a change that waits for a room which does not end by itself.
func wayOut(oldest *api.Room, id api.ChangeID) string {
	cancel := fmt.Sprintf("to leave the slots where they are: stead ring cancel %d", id)
	if oldest == nil {
		return cancel
	}
	return howToEnd(oldest) + "; " + cancel
}

// howToEnd says how to end a room, or nothing for nil.
func howToEnd(room *api.Room) string {
	if room == nil {
		return ""
	}
	return fmt.Sprintf("to end that room: stead keys suspend %[1]s, and after the move stead keys resume %[1]s", typedKey(room.Key))
}

// typedKey returns an encoded key as a word for a shell, or a placeholder. Clients choose keys, and operators paste the command.
func typedKey(encoded string) string {
	decoded, err := api.DecodeKey(encoded)
	key := string(decoded)
	isUnsafe := func(r rune) bool { return !unicode.IsPrint(r) || r == '\'' || r == '\\' }
	switch {
	case err != nil, key[0] == '-', !utf8.ValidString(key), strings.ContainsFunc(key, isUnsafe):
		return "KEY"
	case key == encoded && key[0] != '~':
		return key
	}
	return "'" + key + "'"
}

// inUseWithoutKey returns a copy without the name of the room, or nil for nil.
func inUseWithoutKey(use *api.SlotsInUse) *api.SlotsInUse {
	if use == nil || use.Oldest == nil {
		return use
	}
	use = new(*use)
	use.Oldest = new(*use.Oldest)
	use.Oldest.Key = ""
	use.Next = howToEnd(use.Oldest)
	return use
}
