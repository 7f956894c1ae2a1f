package nodesvc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// runSlots opens the slots, keeps the engine informed about them, and fails the node when they can no longer be trusted.
func (n *Node) runSlots(ctx context.Context) {
	layout, known := n.awaitLayout(ctx)
	if !known {
		return
	}
	opener := slotsOpener{
		config: n.config, registration: n.registration, dir: n.dir, membership: n.membership, sender: n.alarmSender, origins: &n.origins,
		logger: n.logger,
	}
	opened, err := opener.open(layout)
	if err != nil {
		n.life.fail(err)
		return
	}
	if err := n.startChecks(ctx, opened.checks); err != nil {
		if err = errors.Join(err, opened.close()); ctx.Err() == nil {
			n.life.fail(err)
		}
		return
	}
	n.slots.opened.Store(opened)
	if opened.checks != nil {
		watch := &storeWatch{
			config: n.config, dir: n.dir, slots: n.slots, checks: opened.checks, report: &n.membership.store, meter: n.limiter.Meter,
			repairs: opened.repairs, life: n.life, logger: n.logger,
		}
		n.running.Go(func() { watch.run(ctx) })
	}
	n.startShipper(ctx, opened, layout)
	close(n.slots.ready)
	n.logger.Info("slots opened", "state", opened.state, "held", len(opened.engine.Slots()))
	if opened.alarms != nil {
		n.running.Go(func() { opened.alarms.Runner.Run(ctx) })
	}
	n.startPurges(ctx, opened, layout)
	feeder := &configFeeder{engine: opened.engine, dir: n.dir, life: n.life, logger: n.logger}
	if opened.state == api.StateNone {
		n.running.Go(func() { feeder.applyRings(ctx, n.slots.ring, opener.self()) })
	} else {
		n.running.Go(func() { _ = n.control.WatchSlots(ctx, feeder.applyFeed) })
	}
	select {
	case <-opened.engine.Failed():
		n.life.fail(fmt.Errorf("cannot replicate slots: %w", opened.engine.Err()))
	case <-opened.log.Failed():
		n.life.fail(fmt.Errorf("cannot replicate slots: %w", opened.log.Err()))
	case <-ctx.Done():
	}
}

// awaitLayout waits until it is known to which cluster the slots belong, from the data directory or the first ring. Their layout depends
// on it.
func (n *Node) awaitLayout(ctx context.Context) (layout storeLayout, known bool) {
	if layout, known = n.dir.storedLayout(); known && layout.State != "" {
		return layout, true
	}
	select {
	case <-n.rings.arrived:
		return n.dir.storedLayout()
	case <-n.life.failure.Failed():
	case <-ctx.Done():
	}
	return storeLayout{}, false
}

// startChecks starts the background check. If the last process has found damage, it reads all files first.
func (n *Node) startChecks(ctx context.Context, checks *nodeChecks) error {
	if checks == nil {
		return nil
	}
	if err := verifyAfterDamage(ctx, n.dir, checks.engine, n.logger); err != nil {
		return err
	}
	n.running.Go(func() { checks.Run(ctx, n.IsRegistered) })
	return nil
}

// slotsOpener opens the parts that keep the slots, and connects them.
type slotsOpener struct {
	config       Config
	registration api.Registration
	dir          *dataDir
	membership   *membership
	sender       *alarmSender
	origins      *origins
	logger       *slog.Logger
}

func (o slotsOpener) self() api.Replica {
	return api.Replica{Node: o.config.ID, Store: o.registration.StoreID}
}

func (o slotsOpener) open(layout storeLayout) (*openedSlots, error) {
	opened := &openedSlots{state: o.config.stateIn(layout.State)}
	if err := o.openParts(opened, layout); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open slots: %w", err), opened.close())
	}
	return opened, nil
}

// openParts opens the log, then the connections with other nodes, then the engine, which uses both.
func (o slotsOpener) openParts(opened *openedSlots, layout storeLayout) (err error) {
	config := o.engineConfig(layout)
	config.WithoutLog = opened.state == api.StateHooks
	config.Archive = o.archiveConfig(opened.state)
	if err := o.mendService(); err != nil {
		return err
	}
	if opened.log, err = o.openLog(layout); err != nil {
		return err
	}
	config.Log, config.Reserve = opened.log, reserve(o.config.DiskReserve, opened.log)
	if service, ok := o.config.Service.(blobWriter); ok {
		service.WriteBlobs(func(slot api.Slot, seq ownership.Seq) (string, int) { return slotlog.BlobOf(opened.log, slot, seq) })
	}
	handler := &peerHandler{membership: o.membership}
	if opened.state != api.StateNone {
		if opened.alarms, err = o.openAlarms(layout); err != nil {
			return err
		}
		opened.peers = o.openPeers(layout, opened.state, handler)
		config.Network, config.Control = opened.peers, o.membership
		config.Alarms = opened.alarms.Store
		config.ComparesLogs = true
	}
	if _, repairs := o.config.Service.(repairer); !repairs {
		config.ReadsStates = o.dir.isSuspect()
	}
	if opened.engine, err = o.config.openEngine(config); err != nil {
		return err
	}
	if opened.alarms != nil {
		opened.alarms.Engine, opened.alarms.Runner = opened.engine, o.sender.newRunner(opened)
	}
	handler.Handler, opened.checks = opened.engine, o.openChecks(opened, layout)
	opened.repairs, err = o.noteRepairs(opened)
	return err
}

// engineConfig returns the engine's configuration without the parts that it uses.
func (o slotsOpener) engineConfig(layout storeLayout) replication.Config {
	return replication.Config{
		Self:         o.self(),
		Bits:         layout.SlotBits,
		Service:      o.config.Service,
		Logger:       o.logger,
		Volatile:     o.dir.path == "",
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
func (o slotsOpener) openLog(layout storeLayout) (slotlog.Store, error) {
	if o.dir.path == "" {
		return slotlog.NewMemory(), nil
	}
	return slotlog.OpenDisk(o.dir.file(logName), slotlog.DiskOptions{Logger: o.logger, Slots: 1 << layout.SlotBits, MustExist: o.dir.hadLog})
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
