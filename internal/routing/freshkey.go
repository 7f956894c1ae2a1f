package routing

import (
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/random"
)

// drawsMax is how many keys FreshKey tries. With half of the nodes down, all of them fail for one request in four billion.
const drawsMax = 32

// FreshKey returns a key for no-key=new: 128 random bits, so that no other client can guess it. It avoids nodes that are not up, because a
// new key has no state that would tie it to one. Hex digits are valid in every place that a key rule reads.
func (r *Ring) FreshKey() (key []byte) {
	for range drawsMax {
		key = []byte(random.Hex(16))
		if _, _, node, isHeld := r.View.Locate(key); isHeld && node.Status == ring.StatusUp {
			break
		}
	}
	return key
}
