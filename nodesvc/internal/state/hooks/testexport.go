package hooks

import (
	"fmt"
	"io"
	"time"

	"github.com/stead-io/stead/api"
)

// Rehearse exports the slot and discards the state. It returns an error if that takes longer than Config.PauseMax.
func (h *Service) Rehearse(slot api.Slot) error {
	began := time.Now()
	size, err := h.export(slot, io.Discard, h.pauseMax)
	switch took := time.Since(began); {
	case took >= h.pauseMax:
		return fmt.Errorf("the requests of slot %d would wait for too long: exporting it takes more than --move-pause-max %v, in which %d bytes arrived",
			slot, h.pauseMax, size)
	default:
		return err
	}
}
