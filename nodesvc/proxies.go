package nodesvc

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
)

// proxyLister is a control plane that knows the cluster's proxies.
type proxyLister interface {
	Proxies(context.Context) (api.ProxyList, error)
}

// Proxies asks the control plane for the cluster's proxies.
func (n *Node) Proxies(ctx context.Context) ([]api.Proxy, error) {
	lister, lists := n.control.(proxyLister)
	if !lists {
		return nil, errors.New("the control plane lists no proxies")
	}
	list, err := lister.Proxies(ctx)
	return list.Proxies, err
}
