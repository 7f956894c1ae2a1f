package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/node/storewatch"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// runSlots opens the slots, keeps the engine informed about them, and fails the node when they can no longer be trusted.
func (n *Node) runSlots(ctx context.Context) {
	layout, known := n.rings.AwaitLayout(ctx)
	if !known {
		return
	}
	opener := slotsOpener{
		config: n.config, registration: n.registration, dir: n.dir, membership: n.Membership, sender: n.AlarmSender, origins: n.Origins,
		logger: n.logger,
	}
	opened, err := opener.open(layout)
	if err != nil {
		n.life.Fail(err)
		return
	}
	if err := n.startChecks(ctx, opened.Checks); err != nil {
		if err = errors.Join(err, opened.Close()); ctx.Err() == nil {
			n.life.Fail(err)
		}
		return
	}
	n.slots.Opened.Store(opened)
	if opened.Checks != nil {
		watch := &storewatch.Watch{
			ServiceDir: n.config.ServiceDir, DiskReserve: n.config.DiskReserve, CheckEvery: n.config.CheckEvery,
			Dir: n.dir, Slots: n.slots, Checks: opened.Checks, Report: &n.Membership.Store, Meter: n.Limiter.Meter,
			Repairs: opened.Repairs, Life: n.life, Logger: n.logger,
		}
		n.running.Go(func() { watch.Run(ctx) })
	}
	n.startShipper(ctx, opened, layout)
	close(n.slots.Ready)
	n.logger.Info("slots opened", "state", opened.State, "held", len(opened.Engine.Slots()))
	if opened.Alarms != nil {
		n.running.Go(func() { opened.Alarms.Runner.Run(ctx) })
	}
	n.startPurges(ctx, opened, layout)
	feeder := &nodeslots.ConfigFeeder{Engine: opened.Engine, Dir: n.dir, Life: n.life, Logger: n.logger}
	if opened.State == api.StateNone {
		n.running.Go(func() { feeder.ApplyRings(ctx, n.slots.Ring, opener.self()) })
	} else {
		n.running.Go(func() { _ = n.control.WatchSlots(ctx, feeder.ApplyFeed) })
	}
	select {
	case <-opened.Engine.Failed():
		n.life.Fail(fmt.Errorf("cannot replicate slots: %w", opened.Engine.Err()))
	case <-opened.Log.Failed():
		n.life.Fail(fmt.Errorf("cannot replicate slots: %w", opened.Log.Err()))
	case <-ctx.Done():
	}
}

// startChecks starts the background check. If the last process has found damage, it reads all files first.
func (n *Node) startChecks(ctx context.Context, checks *nodeslots.Checks) error {
	if checks == nil {
		return nil
	}
	if err := nodeslots.VerifyAfterDamage(ctx, n.dir, checks.Engine, n.logger); err != nil {
		return err
	}
	n.running.Go(func() { checks.Run(ctx, n.IsRegistered) })
	return nil
}

// slotsOpener opens the parts that keep the slots, and connects them.
type slotsOpener struct {
	config       Config
	registration api.Registration
	dir          *datadir.Dir
	membership   *membership.Membership
	sender       *guard.AlarmSender
	origins      *guard.Origins
	logger       *slog.Logger
}

func (o slotsOpener) self() api.Replica {
	return api.Replica{Node: o.config.ID, Store: o.registration.StoreID}
}

func (o slotsOpener) open(layout datadir.ClusterLayout) (*nodeslots.Opened, error) {
	opened := &nodeslots.Opened{State: o.config.stateIn(layout.State)}
	if err := o.openParts(opened, layout); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open slots: %w", err), opened.Close())
	}
	return opened, nil
}

// openParts opens the log, then the connections with other nodes, then the engine, which uses both.
func (o slotsOpener) openParts(opened *nodeslots.Opened, layout datadir.ClusterLayout) (err error) {
	config := o.engineConfig(layout)
	config.WithoutLog = opened.State == api.StateHooks
	config.Archive = o.archiveConfig(opened.State)
	if err := o.mendService(); err != nil {
		return err
	}
	if opened.Log, err = o.openLog(layout); err != nil {
		return err
	}
	config.Log, config.Reserve = opened.Log, reserve(o.config.DiskReserve, opened.Log)
	if service, ok := o.config.Service.(blobWriter); ok {
		service.WriteBlobs(func(slot api.Slot, seq ownership.Seq) (string, int) { return slotlog.BlobOf(opened.Log, slot, seq) })
	}
	handler := o.membership.NewPeerHandler()
	if opened.State != api.StateNone {
		if opened.Alarms, err = o.openAlarms(layout); err != nil {
			return err
		}
		opened.Peers = o.openPeers(layout, opened.State, handler)
		config.Network, config.Control = opened.Peers, o.membership
		config.Alarms = opened.Alarms.Store
		config.ComparesLogs = true
	}
	if _, repairs := o.config.Service.(nodeslots.Repairer); !repairs {
		config.ReadsStates = o.dir.IsSuspect()
	}
	if opened.Engine, err = o.config.openEngine(config); err != nil {
		return err
	}
	if opened.Alarms != nil {
		opened.Alarms.Engine, opened.Alarms.Runner = opened.Engine, o.sender.NewRunner(opened)
	}
	handler.Handler, opened.Checks = opened.Engine, o.openChecks(opened, layout)
	opened.Repairs, err = nodeslots.NoteRepairs(opened, o.config.Service, o.dir, o.logger)
	return err
}

// engineConfig returns the engine's configuration without the parts that it uses.
func (o slotsOpener) engineConfig(layout datadir.ClusterLayout) replication.Config {
	return replication.Config{
		Self:         o.self(),
		Bits:         layout.SlotBits,
		Service:      o.config.Service,
		Logger:       o.logger,
		Volatile:     o.dir.Path == "",
		LogBytes:     o.config.LogBytes,
		AckTimeout:   o.config.AckTimeout,
		DrainTimeout: o.config.DrainTimeout,
		CopyOut:      o.config.CopyOut,
		CopyIn:       o.config.CopyIn,
		CopySlots:    o.config.CopySlots,

		IsServiceFull: o.config.isServiceFull,
	}
}

// openLog opens the log in the data directory, or in memory if there is none.
func (o slotsOpener) openLog(layout datadir.ClusterLayout) (slotlog.Store, error) {
	if o.dir.Path == "" {
		return slotlog.NewMemory(), nil
	}
	return slotlog.OpenDisk(o.dir.File(datadir.LogName), slotlog.DiskOptions{Logger: o.logger, Slots: 1 << layout.SlotBits, MustExist: o.dir.HadLog})
}

// blobWriter is a service that can keep large contents in files, as a slotstore.Store does.
type blobWriter interface {
	WriteBlobs(ofRecord func(api.Slot, ownership.Seq) (path string, size int))
}

// reserve returns how many bytes of the log's disk must stay free. For a log in memory that is 0.
func reserve(configured uint64, log slotlog.Store) uint64 {
	_, size, _ := log.Free() // 0 after an error
	return fulldisk.Reserve(configured, size)
}

// openPeers opens the manager of the connections with other nodes.
func (o slotsOpener) openPeers(layout datadir.ClusterLayout, state api.State, handler *membership.PeerHandler) *peer.Manager {
	return peer.Open(peer.Config{
		Self: peer.Hello{
			Cluster: layout.Cluster, Node: o.config.ID, Store: o.registration.StoreID, Nonce: o.registration.Nonce,
			SlotBits: layout.SlotBits, State: state,
		},
		Handler: handler,
		Dial:    peer.DialHTTP(o.dialPeer),
		Logger:  o.logger,
	})
}

// dialPeer connects to another node. With TLS, that node has to prove its identity.
func (o slotsOpener) dialPeer(ctx context.Context, node api.NodeID, address string) (net.Conn, error) {
	return o.config.Security.Dial(ctx, address, transport.Identity{Role: transport.RoleNode, Name: string(node)})
}
