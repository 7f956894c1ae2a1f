package ownership

import "github.com/stead-io/stead/api"

// Holding is what a node has of one slot.
type Holding struct {
	Slot      api.Slot  `json:"slot"`
	Role      string    `json:"role"` // primary, opening, sealed, backup, joining or outside
	Epoch     api.Epoch `json:"epoch"`
	Last      Seq       `json:"last"`
	Committed Seq       `json:"committed"`
	Applied   Seq       `json:"applied"`
	LogBytes  int64     `json:"log_bytes"`
}
