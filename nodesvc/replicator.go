package nodesvc

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/replication"
	"github.com/stead-io/stead/nodesvc/replication/peer"
	"github.com/stead-io/stead/nodesvc/replication/slotlog"
)

// replicator keeps the slots of a node with a Service. It can only be opened when the cluster is known, from the data
// directory or the first ring, because the layout of the slots depends on it.
type replicator struct {
	state  api.State // how slots move
	engine engine
	log    slotlog.Store
	peers  *peer.Manager // nil with state none: there are no other replicas
	checks *nodeChecks
	alarms *nodeAlarms // nil with state none: slots do not keep their state
}

// replicates reports whether the slots have configurations of their own, which the node reports and can hand over.
// Without a replicator, and with state none, only the ring decides.
func (r *replicator) replicates() bool { return r != nil && r.state != api.StateNone }

// runReplicator opens the replicator, keeps it informed about the slots, and fails the node when it can no longer be
// trusted.
func (n *Node) runReplicator(ctx context.Context) {
	layout, known := n.awaitLayout(ctx)
	if !known {
		return
	}
	opened, err := n.openReplicator(layout)
	if err != nil {
		n.fail(err)
		return
	}
	if err := n.startChecks(ctx, opened.checks); err != nil {
		if err = errors.Join(err, opened.close()); ctx.Err() == nil {
			n.fail(err)
		}
		return
	}
	n.replicator.Store(opened)
	if opened.checks != nil {
		n.running.Go(func() { n.watchStore(ctx, opened.checks) })
	}
	close(n.replicatorReady)
	n.logger.Info("slots opened", "state", opened.state, "held", len(opened.engine.Slots()))
	if opened.alarms != nil {
		n.running.Go(func() { opened.alarms.runner.Run(ctx) })
	}
	if opened.state == api.StateNone {
		n.running.Go(func() { n.applyRings(ctx, opened.engine) })
	} else {
		n.running.Go(func() { _ = n.control.WatchSlots(ctx, n.applySlotFeed) })
	}
	select {
	case <-opened.engine.Failed():
		n.fail(fmt.Errorf("cannot replicate slots: %w", opened.engine.Err()))
	case <-opened.log.Failed():
		n.fail(fmt.Errorf("cannot replicate slots: %w", opened.log.Err()))
	case <-ctx.Done():
	}
}

// awaitLayout waits until it is known to which cluster the slots belong.
func (n *Node) awaitLayout(ctx context.Context) (layout storeLayout, known bool) {
	if layout, known = n.dir.storedLayout(); known && layout.State != "" {
		return layout, true
	}
	select {
	case <-n.ringArrived:
		return n.dir.storedLayout()
	case <-n.failure.Failed():
	case <-ctx.Done():
	}
	return storeLayout{}, false
}

func (n *Node) openReplicator(layout storeLayout) (*replicator, error) {
	r := &replicator{state: n.config.stateIn(layout.State)}
	if err := n.openParts(r, layout); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open slots: %w", err), r.close())
	}
	return r, nil
}

// openParts opens the log, then the connections with other nodes, then the engine, which uses both.
func (n *Node) openParts(r *replicator, layout storeLayout) (err error) {
	config := n.engineConfig(layout)
	config.WithoutLog = r.state == api.StateHooks
	if r.log, err = n.openLog(); err != nil {
		return err
	}
	config.Log, config.Reserve = r.log, reserve(n.config.DiskReserve, r.log)
	handler := &peerHandler{membership: n.membership}
	if r.state != api.StateNone {
		if r.alarms, err = n.openAlarms(layout); err != nil {
			return err
		}
		r.peers = n.openPeers(layout, r.state, handler, r.alarms.store)
		config.Network, config.Control = r.peers, proposer{n}
		config.Alarms = r.alarms.store
		config.ComparesLogs = func() bool { return r.state == api.StateManaged && n.membership.level.Load() >= api.OlderDisksLevel }
	}
	if r.engine, err = n.config.openEngine(config); err != nil {
		return err
	}
	if r.alarms != nil {
		r.alarms.runner = n.newAlarmRunner(r)
	}
	handler.Handler, r.checks = r.engine, n.openChecks(r, layout)
	return nil
}

// engineConfig returns the engine's configuration without the parts that it uses.
func (n *Node) engineConfig(layout storeLayout) replication.Config {
	return replication.Config{
		Self:         api.Replica{Node: n.config.ID, Store: n.registration.StoreID},
		Bits:         layout.SlotBits,
		Service:      n.config.Service,
		Logger:       n.logger,
		Volatile:     n.dir.path == "",
		LogBytes:     n.config.LogBytes,
		AckTimeout:   n.config.AckTimeout,
		DrainTimeout: n.config.DrainTimeout,
		CopyOut:      n.config.CopyOut,
		CopyIn:       n.config.CopyIn,
		CopySlots:    n.config.CopySlots,

		IsServiceFull: n.isServiceFull,
	}
}

// openLog opens the log in the data directory, or in memory if there is none.
func (n *Node) openLog() (slotlog.Store, error) {
	if n.dir.path == "" {
		return slotlog.NewMemory(), nil
	}
	return slotlog.OpenDisk(n.dir.file(logName), slotlog.DiskOptions{Logger: n.logger})
}

// Defaults of Config.DiskReserve.
const (
	reserveMin     = 1 << 30 // bytes
	reservePart    = 20      // a twentieth of the disk
	reservePartMax = 4       // never more than a quarter: a small disk would take no writes at all
)

// reserve returns how many bytes of the log's disk must stay free. For a log in memory that is 0.
func reserve(configured uint64, log slotlog.Store) uint64 {
	_, size, _ := log.Free() // 0 after an error
	return reserveOf(configured, size)
}

// reserveOf returns how many bytes of a disk of that size must stay free.
func reserveOf(configured, size uint64) uint64 {
	return cmp.Or(configured, min(max(reserveMin, size/reservePart), size/reservePartMax))
}

// close closes the parts that have been opened, in the reverse order.
func (r *replicator) close() error {
	var failures []error
	if r.engine != nil {
		failures = append(failures, r.engine.Close())
	}
	if r.peers != nil {
		failures = append(failures, r.peers.Close())
	}
	if r.alarms != nil {
		failures = append(failures, r.alarms.store.Close())
	}
	if r.log != nil {
		failures = append(failures, r.log.Close())
	}
	return errors.Join(failures...)
}

// notOpenYet is the response to requests that arrive before the replicator is open.
func (n *Node) notOpenYet() *api.Problem {
	if n.config.Service == nil {
		return api.NewProblem(api.CodeInternal, "the node was opened without a Service")
	}
	return api.NewProblem(api.CodeNoRing, "the node is opening its slots")
}

// proposer proposes slot configurations for the engine, in the session of the node's last registration.
type proposer struct{ node *Node }

var errNoSession = errors.New("cannot propose: the node is not registered")

// Propose implements replication.Control. If the control plane no longer knows the session, the node registers again.
func (p proposer) Propose(ctx context.Context, proposals []api.SlotProposal) (api.ProposalResults, error) {
	n := p.node
	registered := n.membership.current.Load()
	if registered == nil {
		return api.ProposalResults{}, errNoSession
	}
	verdicts, err := n.control.ProposeSlots(ctx, api.SlotProposals{
		Node: n.config.ID, Session: registered.Session, Generation: registered.Cursor.Generation,
		SlotBits: n.View().Settings.SlotBits, Proposals: proposals,
	})
	if isSessionLost(err) {
		n.membership.wake()
	}
	return verdicts, err
}
