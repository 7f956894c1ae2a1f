package nodesvc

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
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// ArchiveHoldDefault is the default of ArchiveConfig.Hold.
const ArchiveHoldDefault = 4 << 30

// lastUploadWait is how long a node that stops tries to upload its last changes. Its log and the other replicas still have them.
const lastUploadWait = 5 * time.Second

// ArchiveConfig lets a node take part in the archive. The cluster says where that is: see `stead archive enable`.
type ArchiveConfig struct {
	// KeyFile has the key that encrypts the archive, from `stead archive keygen`. Without it, the node uploads nothing.
	KeyFile string
	// CredentialsFile has the credentials for the bucket. If it is empty, the usual variables of the environment do.
	CredentialsFile string
	// UsesMetadata asks the metadata service of the cloud for credentials instead.
	UsesMetadata bool
	// Hold is about how many bytes of records the node keeps while the archive lacks them. Beyond that, the archive gets a gap. 0 means
	// ArchiveHoldDefault.
	Hold uint64
}

func (c ArchiveConfig) holdBytes() int64 {
	return int64(min(cmp.Or(c.Hold, ArchiveHoldDefault), math.MaxInt64))
}

func (n *Node) newArchiveAgent(buckets *archiving.Buckets) *archiving.Agent {
	config := archiving.Config{
		ID: n.config.ID, Kind: n.config.kind(), Node: n, Open: n.slots.archived, Keys: n.keys, Restrictions: n.restrictions,
		Buckets: buckets, HoldBytes: n.config.Archive.holdBytes(), Dir: n.dir.path, ScratchDir: n.dir.scratchDir(),
		Committer: n.control, Erasures: n.control, Draining: n.life.draining, Logger: n.logger,
	}
	if service, isKeyed := n.config.Service.(Keyed); isKeyed {
		config.Service = keyedService{service}
	}
	if service, isReplayer := n.config.Service.(Replayer); isReplayer {
		config.OpenScratch = func(dir string) (replay.Service, error) { return service.OpenScratch(dir) }
		config.KeysOfScratch = func(scratch replay.Service) keyops.Service { return keyedService{scratch.(Scratch)} }
	}
	return archiving.New(config)
}

// archived returns the open slots as the archive needs them.
func (s *nodeSlots) archived() (*archiving.Slots, *api.Problem) {
	opened, problem := s.require()
	if problem != nil {
		return nil, problem
	}
	slots := &archiving.Slots{Engine: opened.engine, Alarms: opened.alarms}
	if engine, canArchive := opened.engine.(interface{ Archiving() *replication.Archiving }); canArchive {
		slots.Log = engine.Archiving()
	}
	return slots, nil
}

// archiveConfig returns what the engine needs for an archive, or nil if the cluster can have none.
func (o slotsOpener) archiveConfig(state api.State) *replication.ArchiveConfig {
	if state != api.StateManaged {
		return nil
	}
	_, isByKey := o.config.Service.(Replayer)
	return &replication.ArchiveConfig{
		HoldBytes: o.config.Archive.holdBytes(), KeyOfAlarms: alarms.KeyOfRecord,
		Origin: func(ctx context.Context, slot api.Slot, key []byte) (replication.Origin, error) {
			if isByKey && (len(key) == 0 || len(key) > api.KeyLengthMax) {
				return replication.Origin{}, api.NewProblem(api.CodeBadKey, "an archived key has 1 to %d bytes, not %d", api.KeyLengthMax, len(key))
			}
			return o.origins.of(ctx, slot, key), nil
		},
	}
}

// startShipper has the node upload its changes while the cluster has an archive. It is called before the node registers.
func (n *Node) startShipper(ctx context.Context, opened *openedSlots, layout storeLayout) {
	if opened.state != api.StateManaged {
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
	ctx, cancel := withTimeShare(ctx, 2, lastUploadWait)
	defer cancel()
	if err := n.archive.FlushAll(ctx); err != nil {
		n.logger.Warn("the node stops before the archive has its last changes", "error", err)
	}
}
