package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/archiving/shipper"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

const (
	slotBits   = api.SlotBitsMin
	ackTimeout = 500 * time.Millisecond
	dataDir    = "/data"
	alarmsDir  = dataDir + "/alarms"
	logBytes   = 2 << 10 << slotBits // small, so that logs are trimmed, and replicas that were away need copies
	reserve    = 1 << 20
)

// node is a machine with a disk, an address and at most one process.
type node struct {
	*cluster
	id           api.NodeID
	memory       bool
	disk         *vfs.MemFS
	diskBroken   atomic.Bool // the disk accepts no writes
	hasOlderDisk atomic.Bool // until a process has registered with it
	isRotten     atomic.Bool // a file was damaged, and the node has yet to get all of its slots back

	// What the last crash has left, and the mark that was synced by then.
	crashedDisk *vfs.MemFS
	crashedMark uint64
	lacksBucket atomic.Bool
	boot        uint64
	store       api.StoreID
	last        *logObserver
	skew        atomic.Int64 // error of the wall clock, in nanoseconds

	mu  sync.Mutex
	now *process // nil while it is down
}

// process is one run of a node. Replication, connections and log are the real ones; the loops of nodesvc are simulated.
type process struct {
	*node
	self      api.Replica
	boot      uint64
	nonce     string
	clockRate float64 // its timeouts take this many times as long
	links     *peer.Manager
	log       *logObserver
	engine    *replication.Engine
	entries   *entries
	alarms    *alarms.Store
	runner    *alarms.Runner
	clockMax  atomic.Int64 // the latest time that the wall clock has shown, in nanoseconds of Unix time
	session   atomic.Pointer[api.RegisterResponse]
	// generation is the newest one that the control plane has reported; hint is the index of the member that led last.
	generation atomic.Uint64
	hint       atomic.Int64

	shipper         *shipper.Shipper // nil: the cluster has no archive
	remote          *archive.Archive
	reportedUploads uint64

	leaving    atomic.Bool   // the process sends no more beats but the last one
	beatsEnded chan struct{} // closed once it sends none

	ended   chan struct{} // closed first: nothing that the process says after that counts
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
}

func newNode(s *cluster, id api.NodeID, memory bool) *node {
	n := &node{cluster: s, id: id, memory: memory, disk: vfs.NewCrashableMem(), store: api.StoreID(fmt.Sprintf("%032x", string(id)))}
	return n
}

// process returns the running process, or nil.
func (n *node) process() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.now
}

// lateHandler passes calls to replication, which is opened after the connections.
type lateHandler struct{ peer.Handler }

// start starts a process. It fails if the disk accepts no writes.
func (n *node) start(random *rand.Rand) error {
	n.boot++
	p := &process{
		node: n, boot: n.boot, nonce: fmt.Sprintf("%s-%d", n.id, n.boot), clockRate: 0.6 + 0.9*random.Float64(),
		entries: newEntries(), ended: make(chan struct{}), beatsEnded: make(chan struct{}),
	}
	if n.memory {
		n.store, n.last = api.StoreID(fmt.Sprintf("%032x", p.nonce)), nil
	}
	p.self = api.Replica{Node: n.id, Store: n.store}
	p.ctx, p.stop = context.WithCancel(context.Background())
	if err := p.open(); err != nil {
		p.stop()
		return err
	}
	// A store whose log has a torn end gives its mark up, because it cannot tell that from damage.
	if mark := p.mark().Value(); n.disk == n.crashedDisk && mark < n.crashedMark && mark != slotlog.MarkFirst {
		n.checker.violation("%s had synced its log up to mark %d, and has %d after a crash", n.id, n.crashedMark, mark)
	}
	p.checkRepairs()
	n.last = p.log
	n.network.listen(host(n.id), func(c net.Conn) { p.links.Accept(c, "") })
	p.running.Go(p.registerAndBeat)
	p.running.Go(p.watchSlots)
	p.running.Go(func() { p.runner.Run(p.ctx) })
	n.mu.Lock()
	n.now = p
	n.mu.Unlock()
	return nil
}

func (p *process) open() error {
	store, err := p.openLog()
	if err != nil {
		return err
	}
	p.log = newLogObserver(store, p.self, p.checker, p.last)
	handler := &lateHandler{}
	p.links = peer.Open(peer.Config{
		Self: peer.Hello{Cluster: clusterID, Node: p.id, Store: p.store, Nonce: p.nonce, SlotBits: slotBits, State: api.StateManaged}, Handler: handler,
		Dial: func(ctx context.Context, to api.NodeID, _ string) (net.Conn, error) {
			return p.network.dial(ctx, host(p.id), host(to))
		},
		SilenceMax: p.byClock(peer.SilenceMaxDefault), WriteTimeout: p.byClock(peer.WriteTimeoutDefault),
	})
	p.alarms, err = alarms.Open(alarms.StoreConfig{Slots: 1 << slotBits, Config: slotstore.Config{
		Dir: alarmsDir, FS: p.files(), Memory: p.memory, Logger: slog.New(slog.DiscardHandler),
	}})
	if err == nil {
		p.engine, err = replication.Open(replication.Config{
			Self: p.self, Bits: slotBits, Service: p.entries, Alarms: p.keptAlarms(), Log: p.log, Network: p.links, Control: p, Volatile: p.memory,
			AckTimeout: p.byClock(ackTimeout), DrainTimeout: p.byClock(replication.DrainTimeoutDefault), LogBytes: logBytes, Reserve: reserve,
			ComparesLogs: true,
			Archive:      p.archiveConfig(), Logger: p.checker.transcript.logger(p.id),
		})
	}
	if err != nil {
		_ = p.links.Close()
		p.closeStores()
		return err
	}
	p.log.open()
	p.openShipper()
	p.runner = alarms.NewRunner(p.runnerConfig())
	handler.Handler = p.engine
	return nil
}

// wallClock may be wrong, and may jump.
func (p *process) wallClock() time.Time {
	now := time.Now().Add(time.Duration(p.skew.Load()))
	for {
		latest := p.clockMax.Load()
		if now.UnixNano() <= latest || p.clockMax.CompareAndSwap(latest, now.UnixNano()) {
			return now
		}
	}
}

// latestClock returns the latest time that the wall clock has shown.
func (p *process) latestClock() time.Time { return time.Unix(0, p.clockMax.Load()) }

func (p *process) openLog() (slotlog.Store, error) {
	if p.memory {
		return slotlog.NewMemory(), nil
	}
	return slotlog.OpenDisk(dataDir, slotlog.DiskOptions{FS: p.files(), Slots: 1 << slotBits, MustExist: p.boot > 1 && !p.scenario.Forgetful})
}

// byClock converts a timeout to the speed of the process's clock.
func (p *process) byClock(d time.Duration) time.Duration {
	return time.Duration(float64(d) * p.clockRate)
}

// files returns the disk, whose writes fail while diskBroken is set.
func (n *node) files() vfs.FS {
	n.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 30, TotalBytes: 1 << 31})
	return errorfs.Wrap(n.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		// If Pebble cannot create a log, it ends the whole process. For a node that is a crash, which is another fault.
		creates := op.Kind == errorfs.OpCreate && !strings.HasSuffix(op.Path, ".log")
		if n.diskBroken.Load() && (op.Kind == errorfs.OpFileWrite || creates) {
			if creates && (strings.HasSuffix(op.Path, ".sst") || strings.HasSuffix(op.Path, ".blob")) {
				time.Sleep(10 * time.Millisecond) // Pebble repeats a failed flush at once, which would stop the simulated clock
			}
			return syscall.ENOSPC
		}
		return nil
	}))
}

// setDiskFull fills the disk up to the reserve, or frees it.
func (n *node) setDiskFull(full bool) {
	left := uint64(1 << 30)
	if full {
		left = reserve / 2
	}
	n.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: left, TotalBytes: 1 << 31})
}

// crash ends the process at once. A random part of what was not synced is lost, possibly in the middle of a record.
func (n *node) crash(random *rand.Rand) {
	p := n.process()
	if p == nil {
		return
	}
	n.markEnded(p)
	if n.scenario.Forgetful {
		n.disk = vfs.NewCrashableMem()
	} else if !n.memory {
		n.crashedMark = p.mark().Value()
		n.disk = n.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 25 * random.IntN(4), RNG: rand.New(rand.NewPCG(random.Uint64(), 1))})
		n.crashedDisk = n.disk
	}
	p.close()
}

// leave shuts the process down: it hands its slots over, and announces that it leaves.
func (n *node) leave() {
	p := n.process()
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, 3*time.Second)
	p.runner.Stop(ctx)
	_ = p.engine.HandOverAll(ctx)
	cancel()
	p.leaving.Store(true)
	<-p.beatsEnded
	ctx, cancel = context.WithTimeout(p.ctx, 3*time.Second)
	if registered := p.session.Load(); registered != nil {
		_, _ = callLeader(ctx, p, func(_ context.Context, s *raftMember) (struct{}, error) {
			return struct{}{}, s.beat(p.id, api.Beat{Session: registered.Session, Leaving: true})
		})
	}
	if p.shipper != nil {
		_ = p.shipper.FlushAll(ctx) // the bucket may be away
	}
	cancel()
	n.markEnded(p)
	p.close()
}

// markEnded makes everything that the process still does have no effect.
func (n *node) markEnded(p *process) {
	close(p.ended)
	p.log.stop()
	n.network.listen(host(n.id), nil)
	n.mu.Lock()
	n.now = nil
	n.mu.Unlock()
}

func (p *process) close() {
	p.stop()
	if p.shipper != nil {
		p.shipper.Close()
	}
	_ = p.links.Close()
	_ = p.engine.Close()
	p.running.Wait()
	stats := p.engine.Stats()
	p.checker.count(func(c *counts) { c.Copies += stats.CopiesIn })
	p.closeStores()
}

// closeStores also closes stores that have failed, which a real process leaves to its end.
func (p *process) closeStores() {
	p.diskBroken.Store(false)
	if p.alarms != nil {
		_ = errors.Join(p.alarms.Close(), p.alarms.CloseFailed())
	}
	_ = p.log.Store.Close()
	if p.log.Err() != nil {
		_ = slotlog.CloseFailed(p.log.Store)
	}
}

// alive reports whether the process still runs, as far as others can tell.
func (p *process) alive() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}
