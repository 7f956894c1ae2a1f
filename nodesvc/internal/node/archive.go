package node

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/archiving"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// ArchiveHoldDefault is the default of ArchiveConfig.Hold.
const ArchiveHoldDefault = 4 << 30

// lastUploadWait is how long a node that stops tries to upload its last changes. Its log and the other replicas still have them.
const lastUploadWait = 5 * time.Second

func (c Config) holdBytes() int64 {
	return int64(min(cmp.Or(c.Archive.Hold, ArchiveHoldDefault), math.MaxInt64))
}

func (n *Node) newArchiveAgent(buckets *archiving.Buckets) *archiving.Agent {
	config := archiving.Config{
		ID: n.config.ID, Kind: n.config.kind(), Node: n, Open: n.slots.Archived, Keys: n.Keys, Restrictions: n.Restrictions,
		Buckets: buckets, HoldBytes: n.config.holdBytes(), Dir: n.dir.Path, ScratchDir: n.dir.ScratchDir(),
		Committer: n.control, Erasures: n.control, Draining: n.life.Draining, Logger: n.logger,
	}
	if service, isKeyed := n.config.Service.(nodeslots.Keyed); isKeyed {
		config.Service = archivedService{service}
	}
	if service, isReplayer := n.config.Service.(nodeslots.Replayer); isReplayer {
		config.OpenScratch = func(dir string) (replay.Service, error) { return service.OpenScratch(dir) }
		config.KeysOfScratch = func(scratch replay.Service) keyops.Service { return scratch.(nodeslots.Scratch) }
	}
	return archiving.New(config)
}

// archiveConfig returns what the engine needs for an archive, or nil if the cluster can have none.
func (n *Node) archiveConfig(state api.State) *replication.ArchiveConfig {
	if state != api.StateManaged {
		return nil
	}
	_, isByKey := n.config.Service.(nodeslots.Replayer)
	return &replication.ArchiveConfig{
		HoldBytes: n.config.holdBytes(), KeyOfAlarms: alarms.KeyOfRecord,
		Origin: func(ctx context.Context, slot api.Slot, key []byte) (replication.Origin, error) {
			if isByKey && (len(key) == 0 || len(key) > api.KeyLengthMax) {
				return replication.Origin{}, api.NewProblem(api.CodeBadKey, "an archived key has 1 to %d bytes, not %d", api.KeyLengthMax, len(key))
			}
			return n.Origins.Of(ctx, slot, key), nil
		},
	}
}

// startShipper has the node upload its changes while the cluster has an archive. It is called before the node registers.
func (n *Node) startShipper(ctx context.Context, opened *nodeslots.Opened, layout datadir.ClusterLayout) {
	if opened.State != api.StateManaged {
		return
	}
	stop := n.archive.StartShipper(1 << layout.SlotBits)
	n.running.Go(func() {
		<-ctx.Done()
		stop()
	})
}

// uploadLastChanges is the last step of Leave.
func (n *Node) uploadLastChanges(ctx context.Context) {
	ctx, cancel := lifecycle.WithTimeShare(ctx, 2, lastUploadWait)
	defer cancel()
	if err := n.archive.FlushAll(ctx); err != nil {
		n.logger.Warn("the node stops before the archive has its last changes", "error", err)
	}
}

// archivedService adds ViewKeyNow to a service that lacks it.
type archivedService struct{ nodeslots.Keyed }

// ViewKeyNow implements archiving.Service.
func (s archivedService) ViewKeyNow(slot api.Slot, key []byte) (replication.View, error) {
	if service, mayWait := s.Keyed.(interface {
		ViewKeyNow(api.Slot, []byte) (replication.View, error)
	}); mayWait {
		return service.ViewKeyNow(slot, key)
	}
	return s.ViewKey(slot, key)
}
