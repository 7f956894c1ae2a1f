package nodesvc

import (
	"context"

	"github.com/stead-io/stead/api"
)

// Proxies asks the control plane for the cluster's proxies.
func (n *Node) Proxies(ctx context.Context) ([]api.Proxy, error) {
	list, err := n.control.Proxies(ctx)
	return list.Proxies, err
}
