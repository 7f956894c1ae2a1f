package simulation

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// checker checks the invariants of package ownership, by their numbers there.
type checker struct {
	transcript *transcript

	mu         sync.Mutex
	violations []string
	configs    map[api.Slot]map[api.Epoch]api.SlotConfig
	current    map[api.Slot]api.SlotConfig
	index      uint64
	serving    map[slotEpoch]server
	sampled    [1 << slotBits]sampled // the last of each slot since its configuration has changed
	newest     map[api.Slot]newestServer
	acked      map[api.Slot][]ackedRecord
	counts     counts
}

// counts show how much happened in a run.
type counts struct {
	Acked, Read, Refused, Unknown  int
	Transfers, Promotions, Expands int
	Shrinks, Restores, Reports     int
	Crashes, Restarts, Elections   int
	Faults, Resizes, Cancelled     int
	OlderDisks, Placed             int
	Rots, Repairs                  int // files that were damaged, and starts that have found damage
	Renewed                        int // slots that have begun another line in the archive
	DiskFailures, Copies           uint64

	Alarms         int // that the service got
	AlarmsMoved    int // those that another process had accepted
	AlarmsRepeated int // attempts after one that had succeeded
}

type slotEpoch struct {
	slot  api.Slot
	epoch api.Epoch
}

// newestServer is the process that has served a slot in the highest epoch.
type newestServer struct {
	server
	epoch api.Epoch
	since time.Time // when it was first seen to serve the slot, after another one
}

// server identifies a process.
type server struct {
	api.Replica
	boot uint64
}

type ackedRecord struct {
	seq    ownership.Seq
	digest uint64
}

const violationsMax = 20

func newChecker(transcript *transcript) *checker {
	return &checker{
		transcript: transcript, configs: make(map[api.Slot]map[api.Epoch]api.SlotConfig), current: make(map[api.Slot]api.SlotConfig),
		serving: make(map[slotEpoch]server), newest: make(map[api.Slot]newestServer), acked: make(map[api.Slot][]ackedRecord),
	}
}

// violation reports a violated invariant.
func (c *checker) violation(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addViolation(format, args...)
}

func (c *checker) addViolation(format string, args ...any) {
	if len(c.violations) < violationsMax {
		c.violations = append(c.violations, fmt.Sprintf(format, args...))
		c.transcript.add("violation", c.violations[len(c.violations)-1])
	}
}

func (c *checker) ok() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.violations) == 0
}

func (c *checker) count(f func(*counts)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.counts)
}

// checkEvery is how many log entries there are between two checks of the whole state.
const checkEvery = 50

// checkEntry checks the state after a log entry.
func (c *checker) checkEntry(index uint64, entry []byte, state *fsm.State, result fsm.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.transcript.entry(index, entry, state)
	if index%checkEvery == 0 {
		if err := state.Check(); err != nil {
			c.addViolation("the control plane's state after entry %d: %v", index, err)
		}
	}
	for _, config := range state.Ring().SlotsSince(c.index, false) {
		c.checkConfig(config)
	}
	c.index = index
}

func (c *checker) checkConfig(next api.SlotConfig) {
	was := c.current[next.Slot]
	c.current[next.Slot], c.sampled[next.Slot] = next, sampled{}
	if next.Recovering {
		return
	}
	epochs := c.configs[next.Slot]
	if epochs == nil {
		epochs = make(map[api.Epoch]api.SlotConfig)
		c.configs[next.Slot] = epochs
	}
	if known, ok := epochs[next.Epoch]; ok {
		if known.Primary != next.Primary || !sameSet(known.ISR, next.ISR) {
			c.addViolation("1: slot %d has two configurations in epoch %d: %+v and %+v", next.Slot, next.Epoch, known, next)
		}
		return
	}
	epochs[next.Epoch] = next
	c.countKind(next.Kind)
	if next.Epoch < was.Epoch {
		c.addViolation("1: slot %d went from epoch %d to %d", next.Slot, was.Epoch, next.Epoch)
	}
	if next.Primary != "" && !slices.Contains(next.ISR, next.PrimaryReplica()) {
		c.addViolation("2: the primary of slot %d is not in sync: %+v", next.Slot, next)
	}
	atOnce := next.Epoch > was.Epoch+1 // a primary that is down had added the next one to the in-sync set
	if keepsState(next.Kind) && !was.Recovering && !atOnce && !slices.Contains(was.ISR, next.PrimaryReplica()) && next.Primary != "" {
		c.addViolation("2: slot %d went to %s, which was not in sync: %+v, then %+v", next.Slot, next.Primary, was, next)
	}
}

// keepsState reports whether a change of this kind keeps the slot's state.
func keepsState(kind string) bool {
	_, ours := ownership.ParseKind(kind)
	return ours && kind != ownership.Force.String() && kind != ownership.Compare.String()
}

func (c *checker) countKind(kind string) {
	switch kind {
	case ownership.Transfer.String():
		c.counts.Transfers++
	case ownership.Promote.String():
		c.counts.Promotions++
	case ownership.Expand.String():
		c.counts.Expands++
	case ownership.Shrink.String():
		c.counts.Shrinks++
	case ringstate.KindReport.String():
		c.counts.Reports++
	}
}

func sameSet(a, b []api.Replica) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(m api.Replica) bool { return !slices.Contains(b, m) })
}

// sampled is a process that was seen to serve a slot in an epoch.
type sampled struct {
	by    *process
	epoch api.Epoch
}

// isNew reports whether the checks of a sample can have another result than those of the slot's last one.
func (c *checker) isNew(slot api.Slot, now sampled) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.sampled[slot]
	c.sampled[slot] = now
	return now != was
}

// checkServing checks a process that serves a slot in an epoch.
func (c *checker) checkServing(slot api.Slot, epoch api.Epoch, by server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := slotEpoch{slot, epoch}
	if known, ok := c.serving[at]; ok && known != by {
		c.addViolation("9: %+v and %+v both serve slot %d in epoch %d", known, by, slot, epoch)
	}
	c.serving[at] = by
	if last := c.newest[slot]; last.server != by && epoch > last.epoch {
		c.newest[slot] = newestServer{by, epoch, time.Now()}
	}
	if config, ok := c.configs[slot][epoch]; !ok || config.PrimaryReplica() != by.Replica {
		c.addViolation("7: %+v serves slot %d in epoch %d, whose configuration is %+v", by, slot, epoch, config)
	}
	if next, ok := c.configs[slot][epoch+1]; ok && next.Kind == ownership.Transfer.String() {
		c.addViolation("7: %+v serves slot %d in epoch %d, which it had sealed: %+v", by, slot, epoch, next)
	}
}

// checkSender checks a process that sends an alarm in an epoch: no other one may have served the slot in a later epoch for long.
func (c *checker) checkSender(slot api.Slot, epoch api.Epoch, by server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.newest[slot]; last.server != by && last.epoch >= epoch && time.Since(last.since) > attemptGrace {
		c.addViolation("%+v has sent an alarm of slot %d in epoch %d, but %+v has served it for %v", by, slot, epoch, last, time.Since(last.since))
	}
}

// checkReset checks a store that removes its state of a slot, to delete it or to replace it by a copy.
func (c *checker) checkReset(self api.Replica, slot api.Slot, meta slotlog.Meta) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if config, ok := c.configs[slot][meta.AdoptedEpoch]; ok && slices.Contains(config.ISR, self) {
		c.addViolation("10: %v resets slot %d at epoch %d, in which it is in sync: %+v", self, slot, meta.AdoptedEpoch, config)
	}
}

// checkAcked checks that a record which is about to be acknowledged is on all in-sync replicas.
func (c *checker) checkAcked(slot api.Slot, record ackedRecord, store func(api.Replica) *logObserver) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts.Acked++
	c.acked[slot] = append(c.acked[slot], record)
	c.checkReplicas(slot, record, store)
}

func (c *checker) checkReplicas(slot api.Slot, record ackedRecord, store func(api.Replica) *logObserver) {
	for _, member := range c.current[slot].ISR {
		w := store(member)
		if w == nil {
			continue
		}
		if has, known := w.has(slot, record.seq, record.digest); known && !has {
			c.addViolation("3: record %d of slot %d was acknowledged, but is missing on %v: %+v", record.seq, slot, member, c.current[slot])
		}
	}
}

// checkAllAcked checks this for all acknowledged records, at the end.
func (c *checker) checkAllAcked(store func(api.Replica) *logObserver) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for slot, records := range c.acked {
		for _, record := range records {
			c.checkReplicas(slot, record, store)
		}
	}
}
