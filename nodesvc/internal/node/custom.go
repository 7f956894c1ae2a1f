package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
)

// sharedNetwork is the api.MetaIsolation of a node whose sandboxes have no networks of their own.
const sharedNetwork = "sandbox+confine"

// Custom is how a cluster runs programs. A sidecar must know it before it opens its node.
type Custom struct {
	Kinds    []api.Kind // that fit; empty: any
	Isolates bool       // programs are isolated without a flag
	// SharesNetwork says that the sandboxes are in the network of their machine, and so reach its private addresses.
	SharesNetwork bool
	// MayShareNetwork is for a node of 16ecb586, which has not recorded that. It has shared the network if it could not make others.
	MayShareNetwork bool
}

// LearnCustom returns the Custom with which the node has last registered. If it never has, it asks the control plane until ctx ends.
func LearnCustom(ctx context.Context, config Config) (Custom, error) {
	if saved, err := datadir.StoredIdentity(config.DataDir, config.ID); err == nil && saved.Kind != "" { // Open reports an error
		return Custom{
			Kinds: []api.Kind{saved.Kind}, Isolates: saved.Isolates,
			SharesNetwork: saved.Isolation == sharedNetwork, MayShareNetwork: saved.Isolation == "",
		}, nil
	}
	logger := config.logger()
	control, closeControl, err := config.connect(logger)
	if err != nil {
		return Custom{}, err
	}
	defer closeControl()
	for attempt := 0; ; attempt++ {
		custom, err := askCustom(ctx, control)
		switch {
		case err == nil:
			return custom, nil
		case slices.Contains(membership.FinalRefusals, api.CodeOf(err)):
			return Custom{}, fmt.Errorf("cannot join as node %s: %w", config.ID, err)
		case attempt == 0:
			logger.Warn("cannot ask the control plane how it isolates programs yet, retrying", "error", err)
		}
		select {
		case <-ctx.Done():
			return Custom{}, ctx.Err()
		case <-time.After(membership.RegisterDelay(min(attempt, 2))):
		}
	}
}

func askCustom(ctx context.Context, control controlclient.Plane) (Custom, error) {
	ctx, cancel := context.WithTimeout(ctx, membership.RegisterTimeout)
	defer cancel()
	cluster, err := control.Cluster(ctx)
	if err != nil {
		return Custom{}, err
	}
	list, err := control.Nodes(ctx)
	isNew := len(list.Nodes) == 0 && cluster.Level >= api.IsolationLevel
	return Custom{Kinds: cluster.Kinds, Isolates: isNew || list.IsolatesPrograms(), SharesNetwork: sharesNetwork(list.Nodes)}, err
}

// sharesNetwork reports whether the sandboxes of some nodes share their machine's network, and none has begun to give them their own.
func sharesNetwork(nodes []api.Node) (shares bool) {
	for _, node := range nodes {
		isolation := node.Meta[api.MetaIsolation]
		if strings.Contains(isolation, "own-network") {
			return false
		}
		shares = shares || isolation == sharedNetwork
	}
	return shares
}
