// Package census asks the nodes how many keys run each release, for operators' commands and for members. Package releasecall has the
// messages. The invariant: no slot and no node's traffic is counted twice.
package census

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/slotclient"
)

// Take counts the keys of some slots, and returns those that it could not count. The nodes first wait for the list of programs with
// the revision. query has further parameters, each after a "&".
func Take(ctx context.Context, nodes *slotclient.Client, rounds slotclient.Rounds, revision uint64, query string) (releasecall.Census, []slotclient.Missing) {
	var (
		mu         sync.Mutex
		total      releasecall.Census
		hasTraffic = make(map[api.NodeID]bool)
	)
	target := fmt.Sprintf("%s?revision=%d%s", releasecall.CensusPath, revision, query)
	missing := nodes.AskPrimaries(ctx, rounds, func(b *slotclient.Batch) error {
		var counted releasecall.Census
		request := slotclient.Request{Method: http.MethodPost, Target: target, Body: b.Slots}
		if err := nodes.Call(ctx, b.Node, request, &counted); err != nil {
			return err
		}
		b.Done(counted.Slots...)
		mu.Lock()
		defer mu.Unlock()
		total.Add(counted)
		if !hasTraffic[b.Node.ID] {
			hasTraffic[b.Node.ID] = true
			total.Traffic.Merge(counted.Traffic, (*releasecall.Traffic).Add)
		}
		return nil
	})
	return total, missing
}
