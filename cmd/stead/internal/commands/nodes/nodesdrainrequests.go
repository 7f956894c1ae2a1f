package nodes

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// proxySilenceMax is how long a drain waits for a proxy that sends no beats.
const proxySilenceMax = 20 * time.Second

// awaitRequests waits until no listed proxy can use a node that holds no slots. It returns nil also when ctx ends. In mode none, nothing
// else keeps a server from getting requests, or from being stopped in the middle of one.
func (d *drainProgress) awaitRequests(ctx context.Context, drained api.Version) error {
	began, told := time.Now(), []string(nil)
	silentSince := make(map[api.ProxyID]time.Time)
	for {
		obstacles, silent, err := d.findRequests(ctx, drained)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !connection.IsTemporary(err):
			return err
		case err != nil:
			obstacles = []string{err.Error()}
		case len(obstacles) == 0:
			return nil
		}
		if err := d.checkSilence(silentSince, silent); err != nil {
			return err
		}
		if time.Since(began) > waitQuiet && len(obstacles) != len(told) {
			told = obstacles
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

// checkSilence notes which proxies are silent now, and returns an error once one has been so for proxySilenceMax.
func (d *drainProgress) checkSilence(since map[api.ProxyID]time.Time, silent []api.ProxyID) error {
	maps.DeleteFunc(since, func(id api.ProxyID, _ time.Time) bool { return !slices.Contains(silent, id) })
	var overdue []string
	for _, id := range silent {
		if since[id].IsZero() {
			since[id] = time.Now()
		}
		if time.Since(since[id]) >= proxySilenceMax {
			overdue = append(overdue, string(id))
		}
	}
	if len(overdue) == 0 {
		return nil
	}
	return exit.WithAdvice(
		fmt.Errorf("%s holds no slots, but may still get requests from proxies that send no beats: %s", d.node, strings.Join(overdue, ", ")),
		fmt.Sprintf("stop them, or repair their network; if one is gone for good: stead proxies dismiss %s. Then: stead nodes drain %s", overdue[0], d.node),
	)
}

// findRequests says which proxies may still use the node, and returns those of them that are silent.
func (d *drainProgress) findRequests(ctx context.Context, drained api.Version) (obstacles []string, silent []api.ProxyID, _ error) {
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
		requests, isKnown := requestsAt(proxy, d.node)
		switch {
		case proxy.Ended:
		case proxy.Status == api.ProxyDown:
			obstacles, silent = append(obstacles, fmt.Sprintf("proxy %s sends no beats", proxy.ID)), append(silent, proxy.ID)
		case proxy.Version.Compare(drained) < 0 && proxy.Nack != "":
			obstacles = append(obstacles, fmt.Sprintf("proxy %s rejects the new ring: %s", proxy.ID, output.Cell(proxy.Nack)))
		case proxy.Version.Compare(drained) < 0:
			obstacles = append(obstacles, fmt.Sprintf("proxy %s still uses ring %s", proxy.ID, proxy.Version))
		case !isKnown:
			obstacles = append(obstacles, fmt.Sprintf("proxy %s does not say whether it has requests there", proxy.ID))
		case requests > 0:
			obstacles = append(obstacles, fmt.Sprintf("proxy %s has %s", proxy.ID, output.Plural(int(requests), "request")))
		}
	}
	if d.sessions != nil {
		obstacles = append(obstacles, d.sessions.obstacles(list.Proxies, time.Now())...)
	}
	return obstacles, silent, nil
}

// requestsAt returns how many requests a proxy has at a node that drains. A full list has an idle node only if it has all busy ones.
func requestsAt(proxy api.Proxy, node api.NodeID) (requests int64, isKnown bool) {
	requests, isKnown = proxy.InFlight[node]
	return requests, isKnown || slices.Contains(slices.Collect(maps.Values(proxy.InFlight)), 0) && len(proxy.InFlight) == api.LinksMax
}
