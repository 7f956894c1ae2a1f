package slotstore

import (
	"context"
	"sync/atomic"
)

const (
	// probesAfterWrite is how many probes follow the last write. The first one syncs it. With the records of all three, package scrub can
	// tell damage to that write from the torn end of a log, also if the receipts are lost.
	probesAfterWrite = 3
	// A sync costs two pages, and the log has the writes anyway. So these probes come with every calmCallsPerProbe-th call of
	// ProbeSparingly, which is every 2 s, unless busyWrites are waiting.
	calmCallsPerProbe = 8
	busyWrites        = 256
	// idleCallsPerProbe is how many calls of ProbeSparingly make one probe of an idle store: those of a minute. Pebble looks for files of
	// deleted values only after it has flushed something, so even that store needs a write now and then.
	idleCallsPerProbe = 240
)

// probes says which calls of ProbeSparingly write.
type probes struct {
	calls  atomic.Int64
	writes atomic.Int64 // since the last probe, up to about busyWrites
	done   atomic.Int64 // probes since the last write, or since Open

	running atomic.Pointer[runningProbe]
}

// runningProbe is a write of ProbeSparingly. It outlasts the call while the store is busy.
type runningProbe struct {
	done chan struct{}
	err  error
}

func (p *probes) noteWrite() {
	if p.writes.Load() < busyWrites { // a busy store's cores then only read the counter
		p.writes.Add(1)
	}
}

// count counts a call, and reports whether it has to write.
func (p *probes) count() (isDue bool) {
	writes := p.writes.Load()
	if writes > 0 {
		p.done.Store(0)
	}
	every := int64(idleCallsPerProbe)
	if writes >= busyWrites {
		every = 1
	} else if p.done.Load() < probesAfterWrite {
		every = calmCallsPerProbe
	}
	earlier := p.calls.Add(1) - 1
	if earlier%every != 0 {
		return false
	}
	p.writes.Store(0)
	p.done.Add(1)
	return true
}

// probe makes a small durable write.
func (d *database) probe() (err error) {
	defer d.recoverPanic(&err)
	if err := d.checkUnbroken(); err != nil {
		return err
	}
	if err := d.pebble.Set(probeKey, nil, d.durably); err != nil {
		return d.fail("write", err)
	}
	return d.checkUnbroken()
}

func (s *pebbleStore) ProbeSparingly(context.Context) error {
	probe := s.db.probes.running.Load()
	if probe == nil && s.db.probes.count() {
		probe = s.db.startProbe()
	}
	if probe != nil && s.db.awaitUnlessBusy(probe.done) {
		return probe.err
	}
	return s.db.checkUnbroken()
}

func (d *database) startProbe() *runningProbe {
	probe := &runningProbe{done: make(chan struct{})}
	d.probes.running.Store(probe)
	go func() { // Close waits for it
		probe.err = d.probe()
		d.probes.running.CompareAndSwap(probe, nil)
		close(probe.done)
	}()
	return probe
}
