package releases

import (
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// serveMissing finds the keys that Begin would refuse for lack of a release. It wakes no key, and asks no replica.
func (h *Host) serveMissing(w http.ResponseWriter, r *http.Request) error {
	var slots []api.Slot
	if err := readJSON(w, r, &slots); err != nil {
		return err
	}
	view := h.node.View()
	if view == nil {
		return api.NewProblem(api.CodeNoRing, "the node has not received a ring yet")
	}
	var missing releasecall.Missing
	check := func(key []byte, s keysettings.Settings) {
		// The list is read after the settings, so it has the release of a key that was upgraded a moment ago.
		if s.Program != "" && len(s.Choices(h.node.Restrictions.Programs(), view.Hash(key))) == 0 {
			one := releasecall.KeyCount{Count: 1, Pinned: min(s.Pin, 1), Some: releasecall.SomeKeys{api.EncodeKey(key)}}
			missing.Keys.Of(s.Program, max(s.Pin, s.Release())).Add(one)
		}
	}
	for _, slot := range slots {
		isServed := int(slot) < view.Table.Bits.Slots() && h.node.Owns(slot)
		if !isServed || r.Context().Err() != nil {
			continue
		}
		if err := h.each(slot, check); err != nil {
			return err
		}
		missing.Slots = append(missing.Slots, slot)
	}
	endpoint.WriteJSON(w, missing)
	return nil
}
