package client

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"

	"github.com/stead-io/stead/api"
)

// ForService returns a client for another service of the same cluster, which begins with the members that c uses now. An empty name
// means the first service. Close the new client before c.
func (c *Client) ForService(name string) (*Client, error) { return c.forService(name, c.config.Logger) }

// FollowService is [Client.ForService] for a process that watches the ring of an added service. The new client learns the members as
// after [Client.FollowMembers], and begins with all that c has learned.
func (c *Client) FollowService(service api.Service, logger *slog.Logger) (*Client, error) {
	other, err := c.forService(service.Name, logger)
	if err != nil {
		return nil, err
	}
	other.members.setCluster(service.Cluster)
	other.members.expectListsOf(service.Cluster)
	other.FollowMembers("")
	other.follower.adopt(memberList{Cluster: service.Cluster, Members: c.members.listed().Members})
	return other, nil
}

// ExpectRing says that the leader has a version of the ring. [Client.Watch] then leaves a member that does not send it soon. A client
// that sends beats knows this from their responses.
func (c *Client) ExpectRing(version api.Version) { c.latest.advance(version) }

func (c *Client) forService(name string, logger *slog.Logger) (*Client, error) {
	config := c.config
	config.Logger = logger
	config.Service, config.Members = name, nil
	for _, member := range c.members.inUseFrom(0) {
		config.Members = append(config.Members, c.members.url(member))
	}
	return New(config)
}

// Services lists the services of the cluster, with their routes.
func (c *Client) Services(ctx context.Context) (api.ServiceList, error) {
	list, err := call[api.ServiceList](ctx, c, get("list the services", "/v1/services", nil))
	if api.CodeOf(err) != api.CodeNotFound {
		return list, err
	}
	cluster, err := c.Cluster(ctx) // a member of 16ecb586 has one service
	settings := cluster.Settings
	only := api.Service{Name: settings.Service, Cluster: cluster.Cluster, State: settings.State, Cache: settings.Cache, Nodes: cluster.Nodes}
	return api.ServiceList{Services: []api.Service{only}}, err
}

// Explain says to which service and node a request would go, and why.
func (c *Client) Explain(ctx context.Context, asked api.ExplainRequest) (api.Explanation, error) {
	req := post("explain the request", "/v1/ring/explain", asked)
	req.keyed = false // it changes nothing
	return call[api.Explanation](ctx, c, req)
}

// AddService adds a service. It returns when the proxies route its requests.
func (c *Client) AddService(ctx context.Context, add api.ServiceAdd) (api.ServiceChanged, error) {
	return call[api.ServiceChanged](ctx, c, post("add the service", "/v1/services", add))
}

// RemoveService removes a service that has no nodes and no data. Requests for its routes get 404 until [Client.FreeRoutes].
func (c *Client) RemoveService(ctx context.Context, name string) (api.ServiceChanged, error) {
	req := post("remove the service", "/v1/services/"+url.PathEscape(name), nil)
	req.method = http.MethodDelete
	return call[api.ServiceChanged](ctx, c, req)
}

// FreeRoutes lets other services get the requests for the routes of a service that was removed.
func (c *Client) FreeRoutes(ctx context.Context, name string) (api.ServiceChanged, error) {
	req := post("free the routes", "/v1/services/"+url.PathEscape(name)+"/routes", nil)
	req.method = http.MethodDelete
	return call[api.ServiceChanged](ctx, c, req)
}
