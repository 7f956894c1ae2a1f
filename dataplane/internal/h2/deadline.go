package h2

import (
	"os"
	"sync"
	"time"
)

// deadline limits how long the calls of one direction of a stream wait. It has a timer only while one waits. The lock of the
// stream's condition guards it.
type deadline struct {
	at        time.Time // zero: none
	isWaiting bool
	timer     *time.Timer
}

func (d *deadline) hasPassed() bool { return !d.at.IsZero() && time.Until(d.at) <= 0 }

// set sets the deadline, also for a call that waits.
func (d *deadline) set(at time.Time, changed *sync.Cond) {
	d.at = at
	if d.isWaiting {
		changed.Broadcast()
	}
}

// postpone extends the deadline of a call that waits, if that has not expired.
func (d *deadline) postpone(at time.Time) {
	if d.isWaiting && !d.at.IsZero() && d.at.Before(at) && !d.hasPassed() {
		d.at = at // the call wakes at the earlier time, and waits again
	}
}

// wait waits for a change or for the deadline. It returns an error if the deadline has passed already.
func (d *deadline) wait(changed *sync.Cond) error {
	if d.hasPassed() {
		return os.ErrDeadlineExceeded
	}
	if !d.at.IsZero() {
		d.startTimer(changed)
		defer d.timer.Stop()
	}
	d.isWaiting = true
	changed.Wait()
	d.isWaiting = false
	return nil
}

func (d *deadline) startTimer(changed *sync.Cond) {
	if d.timer != nil {
		d.timer.Reset(time.Until(d.at))
		return
	}
	d.timer = time.AfterFunc(time.Until(d.at), func() {
		changed.L.Lock()
		defer changed.L.Unlock()
		changed.Broadcast()
	})
}
