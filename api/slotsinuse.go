package api

import "time"

// SlotsInUse counts slots that are to move, and stay until their rooms have ended: see --move-when-idle of stead sidecar. That is no
// fault.
type SlotsInUse struct {
	Slots int `json:"slots"`
	// Idle is how long a slot must have had no socket or request.
	Idle Duration `json:"idle"`
	// WaitMax is after how long a slot moves although it is in use. It is left out if there is no such limit.
	WaitMax Duration `json:"wait_max,omitempty"`
	// Oldest is the room that has kept one of these slots for the longest time. It is left out if none is known, as after the start of
	// a sidecar.
	Oldest *Room `json:"oldest,omitempty"`
	// Next says what an operator can do. The control plane sets it.
	Next string `json:"next,omitempty"`
}

// Room is a key whose sockets or requests keep its slot from moving.
type Room struct {
	Slot Slot   `json:"slot"`
	Key  string `json:"key,omitempty"` // percent-encoded; only for those who may see keys
	// Since is when the key's oldest socket or request began. If none is open, it is when the last one ended.
	Since time.Time `json:"since"`
}

// Add adds further slots. Where the durations of their nodes differ, it keeps the longer one.
func (u *SlotsInUse) Add(other SlotsInUse) {
	isUnlimited := other.WaitMax == 0 || u.Slots > 0 && u.WaitMax == 0
	u.WaitMax = max(u.WaitMax, other.WaitMax)
	if isUnlimited {
		u.WaitMax = 0
	}
	u.Slots += other.Slots
	u.Idle = max(u.Idle, other.Idle)
	if other.Oldest == nil {
		return
	}
	if u.Oldest == nil || other.Oldest.Since.Before(u.Oldest.Since) {
		u.Oldest = other.Oldest
	}
}
