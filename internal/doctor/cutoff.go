package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// noCluster is the id of no cluster.
const noCluster api.ClusterID = "none"

// askDownNodes finds the nodes that send no beats although they run. An open port would not prove that. But a node of any mode says
// who it is when it refuses a request for another cluster.
func (g *gatherer) askDownNodes(ctx context.Context, facts *Facts) {
	if facts.Nodes == nil {
		return
	}
	forEach(facts.Nodes.Nodes, func(node *api.Node) {
		if node.Status != api.NodeDown || node.Unhealthy != "" || !mayAsk(*node) {
			return
		}
		who := transport.Identity{Role: transport.RoleNode, Name: string(node.ID)}
		_, err := g.metrics(ctx, noCluster, who, api.HostPort(node.Address))
		if problem, ok := errors.AsType[*api.Problem](err); ok && problem.Detail == fmt.Sprintf("this is node %s of cluster %s", node.ID, facts.Cluster.Cluster) {
			g.mu.Lock()
			defer g.mu.Unlock()
			facts.CutOff = append(facts.CutOff, string(node.ID))
		}
	})
	slices.Sort(facts.CutOff)
}

// reconnectAdvice says what to do about a node that runs, but sends no beats.
func reconnectAdvice(f *Facts) string {
	var addresses []string
	for _, member := range f.Members {
		if _, address, isKnown := strings.Cut(member.API, "://"); isKnown {
			addresses = append(addresses, address)
		}
	}
	return "see its log; if it reaches no member, check the network, or restart it with --control " + strings.Join(addresses, ",")
}

// unlessCutOff returns advice that may give up state, unless nodes that still run may have that state.
func unlessCutOff(f *Facts, advice string) string {
	switch {
	case len(f.CutOff) > 0:
		return "force nothing before these nodes, which still run, are up again: " + joinLimited(f.CutOff)
	case f.NodesUnasked && strings.Contains(advice, "--force"):
		return "start it again; stead doctor finds out whether it still runs, and what else to do"
	case f.isOutside() && strings.Contains(advice, "--force"):
		return "start it again; on a machine of the cluster, stead doctor finds out whether it still runs, and what else to do"
	}
	return advice
}
