package client

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// An address can lead to a member of another cluster, for example after it was assigned to another machine. Every member
// names its cluster in each response, so the client ignores such a member and uses the others. If more than half of all
// members belong to another cluster, reads return what they respond, and writes fail with wrong_cluster.

var (
	errCluster  = errors.New("the member belongs to another cluster")
	errIgnored  = errors.New("the member belongs to another cluster, unlike other members")
	errDisagree = errors.New("the members belong to different clusters, and no cluster has most of them")
)

// surveyTimeout limits how long a client that does not know its cluster waits for the other members to name theirs.
const surveyTimeout = 500 * time.Millisecond

type clusterKey struct{}

// WithCluster says to which cluster the requests with the returned context belong. A client that has followed a ring with
// nodes knows its cluster already.
func WithCluster(ctx context.Context, cluster api.ClusterID) context.Context {
	return context.WithValue(ctx, clusterKey{}, cluster)
}

// checkCluster checks the cluster that a member named in its response. It returns errIgnored if the response must be
// ignored and the next member tried.
func (c *Client) checkCluster(ctx context.Context, member int, method string, named api.ClusterID) error {
	if named == "" {
		return nil
	}
	changed := c.members.setClusterOf(member, named)
	own := c.members.cluster(ctx)
	if own == "" || own == named {
		return nil
	}
	outside := c.members.mostAreOutside(own)
	if changed && !outside {
		c.logger.Warn("a member of the control plane belongs to another cluster, trying the others", "member", c.members.url(member),
			"cluster", own, "member_cluster", named, "next", "correct the addresses in --control")
	}
	switch {
	case !outside:
		return errIgnored
	case method == http.MethodGet:
		return nil
	default:
		return api.NewProblem(api.CodeWrongCluster, "the control plane is cluster %s, not %s", api.Truncate(string(named)), own)
	}
}

// checkFirstCluster returns an error if a client that does not know its cluster must not follow the given one, because as
// many members belong to another one.
func (c *Client) checkFirstCluster(ctx context.Context, cluster api.ClusterID) error {
	if c.members.count() == 1 || c.members.cluster(ctx) != "" {
		return nil
	}
	var asking sync.WaitGroup
	for _, member := range c.members.forgetOthers(cluster) {
		asking.Go(func() {
			_, _ = c.roundTrip(ctx, member, request{method: http.MethodGet, path: "/livez", timeout: surveyTimeout})
		})
	}
	asking.Wait()
	if !c.members.mostAgree(cluster) {
		return errDisagree
	}
	return nil
}
