package replication

import "runtime"

// Workers that may change the service's states at a time, at least, and the others. They may wait for the disk.
const (
	stateWorkersMin = 8
	otherWorkers    = 4
)

// workers has the queues of the goroutines that do the work of slots.
type workers struct {
	work         *workQueue // slots whose log or replicas have advanced
	stateChanges *workQueue // slots with records to apply, or with a state to delete
}

func newWorkers(slots int) workers {
	return workers{work: newWorkQueue(slots, 0), stateChanges: newWorkQueue(slots, max(stateWorkersMin, 2*runtime.GOMAXPROCS(0)))}
}

// count returns how many goroutines are to call run.
func (w *workers) count() int { return w.stateChanges.busyMax + otherWorkers }

// add queues a slot for the workers.
func (w *workers) add(s *slot) { w.work.add(s) }

// run processes slots until close. Not all workers change states at a time: the service may wait for a slow disk, and other
// nodes for acknowledgements.
func (w *workers) run() {
	for s := w.work.get(); s != nil; s = w.work.get() {
		if s.process() {
			w.stateChanges.add(s)
		}
		w.work.done(s)
		for s := w.stateChanges.tryGet(); s != nil; s = w.stateChanges.tryGet() {
			s.changeState()
			w.stateChanges.done(s)
		}
	}
}

func (w *workers) close() {
	w.work.close()
	w.stateChanges.close()
}
