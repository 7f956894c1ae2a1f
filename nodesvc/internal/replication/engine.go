package replication

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// Engine keeps the slots of one store. Its methods are safe for concurrent use.
type Engine struct {
	options    Config
	logger     *slog.Logger
	states     *serviceStates
	mover      mover
	cluster    cluster
	disk       diskSpace
	leaving    atomic.Bool // HandOverAll was called
	delayLimit delayLimit

	slots       slotTable
	peers       peers
	workers     workers
	reconciles  *reconcileQueue
	proposer    *configProposer
	limits      changeLimits
	confirms    *readConfirmer
	stopping    *stoppingPeers
	committed   slotSet // in which records were committed since the last sendCommits
	notifier    notifier
	commitSaver commitSaver
	trimmer     *logTrimmer
	archiving   *Archiving
	copies      *copyManager
	bulk        *bulkSender
	paces       checkPaces
	sizes       slotSizes
	count       counters
	latencies   latencies
	damage      error // see Damage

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
		options: config, logger: config.Logger,
		states: &serviceStates{service: config.Service, alarms: config.Alarms, log: config.Log, volatile: config.Volatile, sizes: make([]atomic.Int64, 1<<config.Bits)},
		mover:  managedMover{}, disk: diskSpace{log: config.Log, reserve: config.Reserve, isServiceFull: config.IsServiceFull},
		peers:   peers{network: config.Network, ackTimeout: config.AckTimeout, acked: newAckTimes()},
		workers: newWorkers(1 << config.Bits), reconciles: newReconcileQueue(), stopping: newStoppingPeers(),
		notifier: notifier{due: make(chan struct{}, 1)},
		closing:  make(chan struct{}), failure: sticky.New(), commitSaver: newCommitSaver(config), paces: newCheckPaces(),
	}
	e.slots = newSlotTable(1<<config.Bits, func(number api.Slot) *slot { return newSlot(e, number, slotlog.LoadedSlot{}) })
	if config.WithoutLog {
		e.mover = hooksMover{}
	}
	e.cluster.info.Store(&clusterInfo{})
	if config.Control != nil {
		e.cluster.registeredAt.Store(unregistered)
	}
	e.proposer, e.confirms, e.committed = newConfigProposer(), newReadConfirmer(&e.peers), newSlotSet(e.slots.count())
	e.copies = newCopyManager(config, &delayedAcks{peers: &e.peers, notifier: &e.notifier})
	e.trimmer, e.limits, e.bulk = newLogTrimmer(config), newChangeLimits(e), newBulkSender(e.copies)
	e.archiving = newArchiving(e)
	if err := e.load(); err != nil {
		return nil, fmt.Errorf("cannot open the slots: %w", err)
	}
	e.disk.update()
	e.start()
	return e, nil
}

// load adds the slots of which the store has anything.
func (e *Engine) load() error {
	l := loader{options: e.options, states: e.states}
	l.newSlot = func(number api.Slot, found slotlog.LoadedSlot) *slot { return newSlot(e, number, found) }
	err := l.load(func(s *slot) {
		e.slots.add(s)
		e.trimmer.add(s)
	})
	e.damage = l.damage
	return err
}

// start starts the engine's goroutines, which Close stops.
func (e *Engine) start() {
	ctx, stop := context.WithCancel(context.Background())
	e.stop = stop
	for range e.workers.count() {
		e.running.Go(e.workers.run)
	}
	e.running.Go(func() { e.reconciles.run(ctx, e.limits.wake) })
	e.running.Go(func() {
		e.notifier.run(ctx, func() {
			e.sendCommits()
			e.copies.delayed.send(time.Now())
		})
	})
	e.running.Go(func() { e.pulseLoop(ctx) })
	e.running.Go(func() { e.maintenanceLoop(ctx) })
	e.running.Go(func() { e.watchLog(ctx) })
	e.running.Go(func() { e.commitSaver.run(ctx) })
	if e.options.Control != nil {
		for range proposalsInFlight {
			e.running.Go(func() { e.runProposals(ctx) })
		}
	}
}

func (e *Engine) watchLog(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-e.options.Log.Failed():
		e.fail(fmt.Errorf("the log failed: %w", e.options.Log.Err()))
	}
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
		e.slots.each((*slot).close)
		e.workers.close()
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
