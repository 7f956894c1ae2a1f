package perkey

import (
	"context"

	"github.com/stead-io/stead/nodesvc/internal/hosting/annex"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// annexNode implements annex.Node.
type annexNode struct{ *node.Node }

func (n annexNode) TryDelayHandover(key []byte) (annex.Delay, bool) {
	// With a context that has ended, DelayHandover succeeds only if it need not wait.
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	delay, err := n.DelayHandover(ended, key)
	return delay, err == nil
}
