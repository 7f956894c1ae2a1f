package node

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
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
	opened, err := n.openSlots(layout)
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
	feeder := &nodeslots.ConfigFeeder{Engine: opened.Engine, Watcher: n.config.SlotWatcher, Self: n.self(), Dir: n.dir, Life: n.life, Logger: n.logger}
	feeder.ReportOpened()
	n.slots.Opened.Store(opened)
	if opened.Checks != nil {
		n.running.Go(func() { n.watchStore(ctx, opened) })
	}
	n.startShipper(ctx, opened, layout)
	close(n.slots.Ready)
	n.logger.Info("slots opened", "state", opened.State, "held", len(opened.Engine.Slots()))
	if opened.Alarms != nil {
		n.running.Go(func() { opened.Alarms.Runner.Run(ctx) })
	}
	n.startPurges(ctx, opened, layout)
	if opened.State == api.StateNone {
		n.running.Go(func() { feeder.ApplyRings(ctx, n.slots.Ring) })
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

func (n *Node) self() api.Replica {
	return api.Replica{Node: n.config.ID, Store: n.registration.StoreID}
}

func (n *Node) openSlots(layout datadir.ClusterLayout) (*nodeslots.Opened, error) {
	opened := &nodeslots.Opened{State: n.config.stateIn(layout.State)}
	if err := n.openParts(opened, layout); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open slots: %w", err), opened.Close())
	}
	return opened, nil
}

// openParts opens the log, then the connections with other nodes, then the engine, which uses both.
func (n *Node) openParts(opened *nodeslots.Opened, layout datadir.ClusterLayout) (err error) {
	config := n.engineConfig(layout)
	config.WithoutLog = opened.State == api.StateHooks
	config.Archive = n.archiveConfig(opened.State)
	if err := n.mendService(); err != nil {
		return err
	}
	if opened.Log, err = n.openLog(layout); err != nil {
		return err
	}
	config.Log, config.Reserve = opened.Log, reserve(n.config.DiskReserve, opened.Log)
	if service, ok := n.config.Service.(blobWriter); ok {
		service.WriteBlobs(func(slot api.Slot, seq ownership.Seq) (string, int) { return slotlog.BlobOf(opened.Log, slot, seq) })
	}
	handler := n.Membership.NewPeerHandler()
	if opened.State != api.StateNone {
		if opened.Alarms, err = n.openAlarms(layout); err != nil {
			return err
		}
		opened.Peers = n.openPeers(layout, opened.State, handler)
		config.Network, config.Control = opened.Peers, n.Membership
		config.Alarms = opened.Alarms.Store
		config.ComparesLogs = true
	}
	if _, repairs := n.config.Service.(nodeslots.Repairer); !repairs {
		config.ReadsStates = n.dir.IsSuspect()
	}
	if opened.Engine, err = n.config.openEngine(config); err != nil {
		return err
	}
	if opened.Alarms != nil {
		opened.Alarms.Engine, opened.Alarms.Runner = opened.Engine, n.AlarmSender.NewRunner(opened)
	}
	handler.Handler, opened.Checks = opened.Engine, n.openChecks(opened, layout)
	opened.Repairs, err = nodeslots.NoteRepairs(opened, n.config.Service, n.dir, n.logger)
	return err
}

// engineConfig returns the engine's configuration without the parts that it uses.
func (n *Node) engineConfig(layout datadir.ClusterLayout) replication.Config {
	return replication.Config{
		Self:         n.self(),
		Bits:         layout.SlotBits,
		Service:      n.config.Service,
		Logger:       n.logger,
		Volatile:     n.dir.Path == "",
		LogBytes:     n.config.LogBytes,
		AckTimeout:   n.config.AckTimeout,
		DrainTimeout: n.config.DrainTimeout,
		CopyOut:      n.config.CopyOut,
		CopyIn:       n.config.CopyIn,
		CopySlots:    n.config.CopySlots,

		IsServiceFull: n.config.isServiceFull,
	}
}

// openLog opens the log in the data directory, or in memory if there is none.
func (n *Node) openLog(layout datadir.ClusterLayout) (slotlog.Store, error) {
	if n.dir.Path == "" {
		return slotlog.NewMemory(), nil
	}
	return slotlog.OpenDisk(n.dir.File(datadir.LogName), slotlog.DiskOptions{Logger: n.logger, Slots: 1 << layout.SlotBits, MustExist: n.dir.HadLog})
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
func (n *Node) openPeers(layout datadir.ClusterLayout, state api.State, handler *membership.PeerHandler) *peer.Manager {
	return peer.Open(peer.Config{
		Self: peer.Hello{
			Cluster: layout.Cluster, Node: n.config.ID, Store: n.registration.StoreID, Nonce: n.registration.Nonce,
			SlotBits: layout.SlotBits, State: state,
		},
		Handler: handler,
		Dial:    peer.DialHTTP(n.dialPeer),
		Logger:  n.logger,
	})
}

// dialPeer connects to another node. With TLS, that node has to prove its identity.
func (n *Node) dialPeer(ctx context.Context, node api.NodeID, address string) (net.Conn, error) {
	return n.config.Security.Dial(ctx, address, transport.Identity{Role: transport.RoleNode, Name: string(node)})
}
