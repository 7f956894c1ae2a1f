package forward

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/internal/http/upstream"
)

// checkNode is called with the result of an attempt. If the request reached another node than the one it was for, the result
// is that of an attempt that could not connect.
func (d *delivery) checkNode(response upstream.Response, err error) (upstream.Response, error) {
	if err == nil && d.route.cache.tier != nil && response.Head().Status >= 500 {
		return d.checkSidecar(response)
	}
	if err != nil || response.Head().Status != 421 {
		return response, err
	}
	head := &response.Head().Head
	node := steadField(head, api.HeaderNode)
	if node == nil {
		return response, nil
	}
	wrong := &nodehealth.WrongNodeError{
		Node:    api.NodeID(api.Truncate(string(node))),
		Cluster: api.ClusterID(api.Truncate(string(steadField(head, api.HeaderCluster)))),
	}
	d.closeRefused(response)
	return nil, &upstream.Failure{Stage: upstream.NotConnected, Err: wrong}
}
