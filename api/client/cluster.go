package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/stead-io/stead/api"
)

// Cluster returns the settings, members and state of the cluster.
func (c *Client) Cluster(ctx context.Context) (api.Cluster, error) {
	return call[api.Cluster](ctx, c, get("show the cluster", "/v1/cluster", nil))
}

// Overview returns whether all is well, and if not, what to do.
func (c *Client) Overview(ctx context.Context) (api.Overview, error) {
	return call[api.Overview](ctx, c, get("show the overview", "/v1/overview", nil))
}

// Whoami returns as whom this client is authenticated.
func (c *Client) Whoami(ctx context.Context) (api.Whoami, error) {
	return call[api.Whoami](ctx, c, get("find out who you are", "/v1/whoami", nil))
}

// SetCluster changes settings of the cluster.
func (c *Client) SetCluster(ctx context.Context, patch api.SettingsPatch) (api.ChangeResponse, error) {
	req := post("change the cluster's settings", "/v1/cluster", patch)
	req.method = http.MethodPatch
	return call[api.ChangeResponse](ctx, c, req)
}

// TransferLeader makes another member the leader. to is its name or id; if it is empty, Raft chooses one.
func (c *Client) TransferLeader(ctx context.Context, to string) error {
	req := post("transfer leadership", "/v1/leader/transfer", api.LeaderTransfer{To: to})
	req.keyed = false // idempotency keys are for commands in the Raft log
	_, err := call[struct{}](ctx, c, req)
	return err
}

// Proxies returns the proxies that send beats.
func (c *Client) Proxies(ctx context.Context) (api.ProxyList, error) {
	return call[api.ProxyList](ctx, c, get("list the proxies", "/v1/proxies", nil))
}

// DismissProxy takes a proxy that is down off the list, so that no drain waits for it.
func (c *Client) DismissProxy(ctx context.Context, id api.ProxyID) error {
	_, repeated, err := callTracked[api.ProxyList](ctx, c, request{
		aim: fmt.Sprintf("dismiss proxy %s", id), method: http.MethodDelete, path: "/v1/proxies/" + url.PathEscape(string(id)), timeout: attemptTimeout,
	})
	if repeated && api.CodeOf(err) == api.CodeNotFound {
		return nil // the response to the first attempt was lost
	}
	return err
}

// Traffic returns the requests through all proxies in a recent window of time, which is one of api.TrafficWindows.
func (c *Client) Traffic(ctx context.Context, window time.Duration) (api.Traffic, error) {
	return call[api.Traffic](ctx, c, get("show the traffic", "/v1/traffic", url.Values{"window": {window.String()}}))
}

// Alarms returns how many alarms the keys have, and some that need attention.
func (c *Client) Alarms(ctx context.Context) (api.AlarmSummary, error) {
	return call[api.AlarmSummary](ctx, c, get("show the alarms", "/v1/alarms", nil))
}

// ClaimAddresses asks for promises about floating addresses. They are those of one member: the client must have no other.
func (c *Client) ClaimAddresses(ctx context.Context, id api.ProxyID, claims api.AddressClaims) (api.AddressPromises, error) {
	return call[api.AddressPromises](ctx, c, request{
		aim: fmt.Sprintf("claim addresses for proxy %s", id), method: http.MethodPost,
		path: "/v1/proxies/" + url.PathEscape(string(id)) + "/addresses",
		body: claims, timeout: beatTimeout + time.Duration(claims.Wait), once: true,
	})
}

// PassCaches tells the leader which caches a purge has not reached. It fails with [api.CodeConflict] if one of them may get requests.
func (c *Client) PassCaches(ctx context.Context, id api.ProxyID, passed api.PassedCaches) (api.PassedCachesResponse, error) {
	req := post("renew the epochs of caches", "/v1/proxies/"+url.PathEscape(string(id))+"/purges", passed)
	req.once = true
	return call[api.PassedCachesResponse](ctx, c, req)
}

// ProxyBeat reports to the control plane that a proxy is running. Like Beat, it tries each member once.
func (c *Client) ProxyBeat(ctx context.Context, id api.ProxyID, beat api.ProxyBeat) (api.ProxyBeatResponse, error) {
	beaten, err := call[api.ProxyBeatResponse](ctx, c, request{
		aim: fmt.Sprintf("beat for proxy %s", id), method: http.MethodPost,
		path: "/v1/proxies/" + url.PathEscape(string(id)) + "/beat",
		body: beat, timeout: beatTimeout, once: true,
	})
	c.latest.advance(beaten.Version)
	return beaten, err
}
