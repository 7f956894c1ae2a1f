package nodes

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// awaitRequests waits until no proxy has a request at a node that holds no slots. It returns nil also when ctx ends. In mode none, nothing
// else keeps a server from being stopped in the middle of a request.
func (d *drainProgress) awaitRequests(ctx context.Context, drained api.Version) error {
	began, isTold := time.Now(), false
	for {
		obstacles, unknown, err := d.findRequests(ctx, drained)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !connection.IsTemporary(err):
			return err
		case err != nil:
			obstacles = []string{err.Error()}
		case len(obstacles) == 0:
			for _, proxy := range unknown {
				d.out.Say("proxy %s does not say whether it has requests at %s; they end within its --deadline", proxy, d.node)
			}
			return nil
		}
		if !isTold && time.Since(began) > waitQuiet {
			isTold = true
			d.line.End()
			d.out.Say("waiting for the last requests at %s: %s", d.node, strings.Join(obstacles, "; "))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(api.ProxyBeatInterval / 2):
		}
	}
}

// findRequests says which proxies may still have requests at the node, and returns those that cannot tell.
func (d *drainProgress) findRequests(ctx context.Context, drained api.Version) (obstacles []string, unknown []api.ProxyID, _ error) {
	if _, err := d.askNode(ctx); err != nil {
		return nil, nil, err
	}
	list, err := d.members.Proxies(ctx)
	if err != nil {
		return nil, nil, err
	}
	if list.IsPartial {
		obstacles = append(obstacles, "the leader is new, and has not heard from all proxies")
	}
	for _, proxy := range list.Proxies {
		requests, isKnown := proxy.InFlight[d.node]
		switch {
		case proxy.Status == api.ProxyDown && time.Duration(proxy.LastBeat) > api.TTLDefault:
			unknown = append(unknown, proxy.ID)
		case proxy.Status == api.ProxyDown:
			obstacles = append(obstacles, fmt.Sprintf("the beat of proxy %s is late", proxy.ID))
		case proxy.Version.Compare(drained) < 0:
			obstacles = append(obstacles, fmt.Sprintf("proxy %s still uses ring %s", proxy.ID, proxy.Version))
		case !isKnown:
			unknown = append(unknown, proxy.ID)
		case requests > 0:
			obstacles = append(obstacles, fmt.Sprintf("proxy %s has %s", proxy.ID, output.Plural(int(requests), "request")))
		}
	}
	return obstacles, unknown, nil
}
