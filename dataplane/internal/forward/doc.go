// Package forward is the way of a request through a proxy, and of a connection through its TCP port.
//
// The [Dispatcher] chooses the service (dispatch.go), and that service's [Handler] takes the request through these steps:
//
//  1. It responds itself to probes, challenges, redirects and the API's host (healthpath.go, domains.go).
//  2. It admits the request, and finds its key, slot and node (admit.go, route.go, destination.go).
//  3. It sends the request, and sends it again wherever the slot has moved (send.go, retry.go, redial.go).
//  4. It relays the response, or runs a tunnel (response.go, tunnels.go).
//  5. It records the request in metrics, traces and the access log (record.go).
//
// The package opens no port, follows no ring and sends no beat. It never decides which node owns a slot: the failures that it sees only
// decide how soon a request fails. Only among caches, and in a stateless service, does it choose the node.
//
// Its invariants: a request is sent only to addresses in the ring of its own service, or for a host of the control API to the members. If
// the proxy cannot know the service, the request gets 503. A request is sent again only if it may run twice, or if no node has run it.
package forward
