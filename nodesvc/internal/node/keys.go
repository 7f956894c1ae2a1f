package node

import (
	"cmp"
	"context"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops/purge"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// PurgeDelayDefault is the default of Config.PurgeDelay.
const PurgeDelayDefault = 5 * time.Minute

func (n *Node) newKeyOperations() *keyops.Operations {
	return keyops.New(keyops.Config{
		Node: n, Open: n.slots.Keyed, UpdateAlarms: n.Access.UpdateAlarms,
		ChangeLife: n.Cluster.ChangeLife, ChangeLives: n.Cluster.ChangeLives, Settings: n.config.KeySettings,
		Deleted:         func(key []byte) { n.archive.ForgetPlan(key) },
		AroundKeyChange: n.config.AroundKeyChange, CheckCopy: n.config.CheckCopy, CreateKey: n.config.CreateKey,
		Restrictions: n.Restrictions, Limiter: n.Limiter, Security: n.config.Security, Dir: n.dir.Path, Logger: n.logger,
	})
}

// startPurges has the node erase keys and purge deletions, if its service knows its keys.
func (n *Node) startPurges(ctx context.Context, opened *nodeslots.Opened, layout datadir.ClusterLayout) {
	service, isKeyed := n.config.Service.(nodeslots.Keyed)
	engine, canCut := opened.Engine.(purge.Engine)
	log, canPurge := opened.Log.(slotlog.Purger)
	if !isKeyed || !canCut || !canPurge {
		return
	}
	config := purge.Config{
		Control: n.control, Engine: engine, Log: log, Service: service, Archive: n.archive, Slots: 1 << layout.SlotBits,
		Delay: cmp.Or(n.config.PurgeDelay, PurgeDelayDefault), PurgeFiles: n.config.PurgeFiles,
		LongDelay: n.config.LongPurgeDelay, IsDiskShort: n.config.isDiskShort, IsDiskFull: n.config.isDiskFull,
		EraseFiles: opened.Repairs.Erasing(n.config.EraseFiles),
		Self:       n.self(), Wanted: n.Membership.Erasures, Logger: n.logger,
	}
	if opened.Alarms != nil {
		config.Alarms = opened.Alarms.Store
	}
	n.running.Go(func() { purge.Run(ctx, config) })
}
