package sidecar

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// handsOver reports whether the command has ended, and other nodes have the state. The node then hands over its slots.
func (s *Sidecar) handsOver() bool {
	return s.command != nil && s.config.replicates() && s.command.hasEnded()
}

// isReplaced reports whether requests should wait for the ring in which other nodes serve in place of a service that has failed. In a cluster
// of caches, the proxies go to those at once.
func (s *Sidecar) isReplaced() bool {
	view := s.node.View()
	return s.config.Node.OnDown == api.OnDownReset && view != nil && !view.Settings.Cache
}

// noteRefusal is called when the service has refused a connection. If other nodes stand in for it, it need not fail several checks first.
func (s *Sidecar) noteRefusal(err error) (isReplaced bool) {
	view := s.node.View()
	if s.isReplaced() || view != nil && view.Settings.Cache {
		s.checker.fail(fmt.Errorf("cannot connect to %s: %w", s.config.Upstream, err))
	}
	return s.isReplaced()
}

// endDelay is how long the end of a command may stay unnoticed after its port was closed.
const endDelay = 200 * time.Millisecond

// endsNow is handsOver for a request that the command has not accepted: it may have ended just before.
func (s *Sidecar) endsNow() bool {
	if s.command == nil {
		return false
	}
	select {
	case <-s.command.failure.Failed():
	case <-time.After(endDelay):
	}
	return s.handsOver()
}

// awaitHandover has a request wait until its slot is on another node, and redirects it there.
func (s *Sidecar) awaitHandover(w http.ResponseWriter, r *http.Request) {
	route, _ := nodesvc.RouteOf(r.Context())
	nodesvc.WriteError(w, r, awaitMove(r.Context(), s.node, route.Key, api.NewProblem(api.CodeServiceUnhealthy, "%v", s.command.exit())))
}

// awaitMove waits until the slot of a key is on another node, and returns the error that redirects a request there. It returns
// otherwise if there is no key, or if no other node can take the slot before this one stops.
func awaitMove(ctx context.Context, node *node.Node, key []byte, otherwise error) error {
	if key == nil {
		return otherwise
	}
	if err := node.HoldSlot(ctx, key, func(held context.Context) { <-held.Done() }); err != nil {
		return err
	}
	return node.Read(ctx, key, func() error { return otherwise }) // the slot is about to move, and Read returns when it has moved
}
