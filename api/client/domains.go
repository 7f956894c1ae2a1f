package client

import (
	"context"
	"net/url"

	"github.com/stead-io/stead/api"
)

// Domains returns the listed hosts. With a host, it returns only that one and the wildcard above it, as far as they are listed.
func (c *Client) Domains(ctx context.Context, host string) (api.DomainList, error) {
	query := url.Values{}
	if host != "" {
		query.Set("host", host)
	}
	return call[api.DomainList](ctx, c, get("list the hosts", "/v1/domains", query))
}

// DomainStatus counts the listed hosts, and says what is wrong with them.
func (c *Client) DomainStatus(ctx context.Context) (api.DomainStatus, error) {
	return call[api.DomainStatus](ctx, c, get("read the state of the hosts", "/v1/domains/status", nil))
}

// AddDomain lists a host. It returns when the proxies route it.
func (c *Client) AddDomain(ctx context.Context, add api.DomainAdd) (api.DomainChanged, error) {
	return call[api.DomainChanged](ctx, c, post("add the host", "/v1/domains/add", add))
}

// RemoveDomain removes a host with its certificate. It returns when the proxies know that.
func (c *Client) RemoveDomain(ctx context.Context, host string) (api.DomainChanged, error) {
	return call[api.DomainChanged](ctx, c, post("remove the host", "/v1/domains/remove", api.DomainRemove{Host: host}))
}

// ChangeLife says that a node has deleted, created or restored a key. It tries each member once.
func (c *Client) ChangeLife(ctx context.Context, id api.NodeID, change api.LifeChange) error {
	req := post("change the key's hosts and limits", nodePath(id)+"/lives", change)
	req.once = true
	_, err := call[api.ChangeResponse](ctx, c, req)
	return err
}

// ChangeLives is ChangeLife for 1 to api.LifeChangesMax keys.
func (c *Client) ChangeLives(ctx context.Context, id api.NodeID, changes api.LifeChanges) error {
	req := post("change the hosts and limits of keys", nodePath(id)+"/lives", changes)
	req.once = true
	_, err := call[api.ChangeResponse](ctx, c, req)
	return err
}

// DomainUpdate returns what has changed in the table of hosts after the revision that a proxy has. It tries each member once.
func (c *Client) DomainUpdate(ctx context.Context, id api.ProxyID, has api.Version) (api.DomainUpdate, error) {
	query := url.Values{}
	if has != (api.Version{}) {
		query.Set("after", has.String())
	}
	req := get("read the table of hosts", "/v1/proxies/"+url.PathEscape(string(id))+"/domains", query)
	req.once, req.isSlow, req.timeout = true, true, 3*callTimeout // a whole table may have 50 MB
	return call[api.DomainUpdate](ctx, c, req)
}
