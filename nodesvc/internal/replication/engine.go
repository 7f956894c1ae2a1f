// Package replication keeps the slots of one node: it replicates the records of the service's updates to other nodes, and
// moves slots between nodes while they are in use.
//
// It owns the roles of this store in its slots, the flow of records to other replicas and to the service, copies, handovers
// and the deletion of state. It does not decide which configurations there may be, who must acknowledge a record or when a
// slot opens: package ownership does. Nor does it own the log (slotlog), connections (peer) or registration (nodesvc).
//
// It holds the invariants of package ownership in this way:
//
//   - A message that arrives only changes the slot's fields and queues work. One worker at a time does a slot's work.
//   - A store acknowledges and commits nothing in an epoch before that epoch is on its disk.
//   - An acknowledgement counts only in the epoch in which it was given.
//
// A slot (slot.go) has a log (replicalog.go), a service's state to which the log is applied (applier.go) and a role (role.go),
// primary or follower. To follow a write, start at Engine.Update in update.go, then read primary.go and follower.go.
package replication

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// Workers that may change the service's states at a time, at least, and the others. They may wait for the disk.
const (
	stateWorkersMin = 8
	otherWorkers    = 4
)

// Engine keeps the slots of one store. Its methods are safe for concurrent use.
type Engine struct {
	options   Config
	logger    *slog.Logger
	states    *serviceStates
	mover     mover
	cluster   cluster
	disk      diskSpace
	leaving   atomic.Bool               // HandOverAll was called
	delaysEnd atomic.Pointer[time.Time] // from then on, handovers wait for no HandoverDelay; nil: there is no such time

	creating  sync.Mutex // held while a slot is created
	slots     []atomic.Pointer[slot]
	active    slotSet // see slotLock
	following slotSet // the slots that have begun to rest as followers; see activatePreparing

	work         *workQueue // slots whose log or replicas have advanced
	stateChanges *workQueue // slots with records to apply, or with a state to delete
	reconciles   *reconcileQueue
	proposer     *configProposer
	limits       changeLimits
	confirms     *readConfirmer
	stopping     *stoppingPeers
	acked        *ackTimes
	suspensions  suspensions
	commits      *commitNotifier
	notices      chan struct{} // holds one if notifyLoop has something to send
	commitSaver  commitSaver
	trimmer      *logTrimmer
	archiving    *Archiving
	copies       *copyManager
	bulk         *bulkSender
	paces        checkPaces
	sizes        slotSizes
	count        counters
	latencies    latencies
	damage       error // see Damage

	handoverTime movingAverage // for how long a slot was not served

	stop      context.CancelFunc
	running   sync.WaitGroup
	closeOnce sync.Once
	closing   chan struct{}
	failure   *sticky.Error
}

// Open loads the slots from the log and starts to work. The caller connects the engine to the network, by Connected,
// Disconnected and Receive, and to the control plane, by ApplyConfigs and Registered.
func Open(config Config) (*Engine, error) {
	config = withDefaults(config)
	e := &Engine{
		options: config, logger: config.Logger, slots: make([]atomic.Pointer[slot], 1<<config.Bits),
		states: &serviceStates{service: config.Service, alarms: config.Alarms, log: config.Log, volatile: config.Volatile, sizes: make([]atomic.Int64, 1<<config.Bits)},
		mover:  managedMover{}, disk: diskSpace{log: config.Log, reserve: config.Reserve, isServiceFull: config.IsServiceFull},
		work: newWorkQueue(1<<config.Bits, 0), stateChanges: newWorkQueue(1<<config.Bits, max(stateWorkersMin, 2*runtime.GOMAXPROCS(0))),
		reconciles: newReconcileQueue(), stopping: newStoppingPeers(), acked: newAckTimes(),
		active: newSlotSet(1 << config.Bits), following: newSlotSet(1 << config.Bits),
		notices: make(chan struct{}, 1),
		closing: make(chan struct{}), failure: sticky.New(), commitSaver: newCommitSaver(config), paces: newCheckPaces(),
	}
	if config.WithoutLog {
		e.mover = hooksMover{}
	}
	e.cluster.info.Store(&clusterInfo{})
	if config.Control != nil {
		e.cluster.registeredAt.Store(unregistered)
	}
	e.proposer, e.confirms, e.commits = newConfigProposer(e), newReadConfirmer(e), newCommitNotifier(e)
	e.trimmer, e.copies, e.limits, e.bulk = newLogTrimmer(e), newCopyManager(e), newChangeLimits(e), newBulkSender(e)
	e.archiving = newArchiving(e)
	if err := e.load(); err != nil {
		return nil, fmt.Errorf("cannot open the slots: %w", err)
	}
	e.disk.update()
	e.start()
	return e, nil
}

// start starts the engine's goroutines, which Close stops.
func (e *Engine) start() {
	ctx, stop := context.WithCancel(context.Background())
	e.stop = stop
	for range e.stateChanges.busyMax + otherWorkers {
		e.running.Go(e.workerLoop)
	}
	e.running.Go(func() { e.reconcileLoop(ctx) })
	e.running.Go(func() { e.notifyLoop(ctx) })
	e.running.Go(func() { e.pulseLoop(ctx) })
	e.running.Go(func() { e.maintenanceLoop(ctx) })
	e.running.Go(func() { e.watchLog(ctx) })
	e.running.Go(func() { e.commitSaver.run(ctx) })
	if e.options.Control != nil {
		for range proposalsInFlight {
			e.running.Go(func() { e.proposer.run(ctx) })
		}
	}
}

// notifyLoop sends how far slots are committed, and the acknowledgements that are due: every commitInterval, while there are any.
func (e *Engine) notifyLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.notices:
		}
		time.Sleep(commitInterval)
		e.commits.send()
		e.copies.delayed.send(time.Now())
	}
}

// notifySoon has notifyLoop do another round.
func (e *Engine) notifySoon() { trySend(e.notices, struct{}{}) }

func (e *Engine) watchLog(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-e.options.Log.Failed():
		e.fail(fmt.Errorf("the log failed: %w", e.options.Log.Err()))
	}
}

// slot returns a slot, which it creates if need be.
func (e *Engine) slot(number api.Slot) *slot {
	if s := e.slots[number].Load(); s != nil {
		return s
	}
	e.creating.Lock()
	defer e.creating.Unlock()
	if s := e.slots[number].Load(); s != nil {
		return s
	}
	s := newSlot(e, number, slotlog.LoadedSlot{})
	e.slots[number].Store(s)
	return s
}

// forEachSlot calls f with every slot that exists.
func (e *Engine) forEachSlot(f func(*slot)) {
	for i := range e.slots {
		if s := e.slots[i].Load(); s != nil {
			f(s)
		}
	}
}

// lockEachSlot calls f with every slot that exists while that is locked.
func (e *Engine) lockEachSlot(f func(*slot)) {
	e.forEachSlot(func(s *slot) {
		s.mu.Lock()
		defer s.mu.Unlock()
		f(s)
	})
}

// readEachSlot is lockEachSlot for an f that changes nothing.
func (e *Engine) readEachSlot(f func(*slot)) {
	e.forEachSlot(func(s *slot) {
		s.mu.lockToRead()
		defer s.mu.Unlock()
		f(s)
	})
}

// fail records that the engine has failed. It does not recover: the node must stop.
func (e *Engine) fail(err error) {
	if e.failure.Set(err) {
		e.logger.Error("cannot keep the node's slots", "error", err)
	}
}

// Failed returns a channel that is closed when the engine has failed and the node must stop. Err then returns why.
func (e *Engine) Failed() <-chan struct{} { return e.failure.Failed() }

// Err returns why the engine has failed, or nil.
func (e *Engine) Err() error { return e.failure.Err() }

// Close stops the engine. The outcome of updates that are not applied by then is unknown.
func (e *Engine) Close() error {
	e.closeOnce.Do(func() {
		close(e.closing)
		e.stop()
		e.proposer.close()
		e.copies.close()
		e.forEachSlot((*slot).close)
		e.work.close()
		e.stateChanges.close()
		e.running.Wait()
	})
	return e.Err()
}

// isClosing reports whether Close was called.
func (e *Engine) isClosing() bool {
	select {
	case <-e.closing:
		return true
	default:
		return false
	}
}
