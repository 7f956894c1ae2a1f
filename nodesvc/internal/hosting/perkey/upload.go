package perkey

import (
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
)

// An unsafe request is an upload once uploadMin bytes of its body have passed. The rest is paced in two ways:
//
//   - It gets at most two steps ahead of the replicas, so that no response has much to wait for.
//   - It takes turns with the key's other writes. A cut can then tell from events that these have left the growing file alone, and need
//     not read it again for each (see upload.go in keydir).
const (
	uploadMin = 1 << 20
	// Bytes between two cuts. While the file lags, the body flows during a cut.
	uploadStep  = 16 << 20
	laggingStep = 8 << 20

	// admitTime is for how long further writes join a turn.
	admitTime = 10 * time.Millisecond
	// A turn of writes holds the bodies for holdMin at most, plus the time in which a cut reads them. While the writes wait
	// for their cut, it goes on up to holdMax.
	holdMin       = 250 * time.Millisecond
	holdMax       = 2 * time.Second
	readPerSecond = 1 << 30
	// The program counts as done with the bytes that it has got if it has changed no file for one of these times.
	quietMin  = time.Millisecond
	quietLong = 20 * time.Millisecond
)

// uploadTurns has the bodies of a key's uploads take turns with its other writes.
type uploadTurns struct {
	requests *writes

	mu        sync.Mutex
	uploads   int
	passed    int64         // bytes that the program has got of them
	unwritten int64         // of these, that its files usually lack
	writes    int           // in the program
	turn      *turn         // of these; nil: bodies flow
	nextTurn  time.Time     // at the earliest
	released  chan struct{} // is closed by release; nil: no body waits for that
}

type turn struct {
	began        time.Time
	quiet, ended chan struct{}
	limit        *time.Timer
	hasHeld      bool // a body
}

func (t *uploadTurns) readTime() time.Duration {
	return min(time.Duration(t.passed/(readPerSecond/1000))*time.Millisecond, holdMax-holdMin)
}

// beginWrite returns when an unsafe request may enter the program.
func (t *uploadTurns) beginWrite(dir *keydir.Directory) {
	t.mu.Lock()
	for t.uploads > 0 && (time.Now().Before(t.nextTurn) || t.turn != nil && time.Since(t.turn.began) > admitTime) {
		current, next := t.turn, t.nextTurn
		t.mu.Unlock()
		time.Sleep(time.Until(next))
		if current != nil {
			<-current.ended
		}
		t.mu.Lock()
	}
	isFirst := t.uploads > 0 && t.writes == 0 // beside a write that has outlasted its turn, another turn would prove nothing
	t.writes++
	if isFirst {
		t.beginTurn()
	}
	current := t.turn
	t.mu.Unlock()
	if isFirst {
		t.awaitQuiet(dir)
		close(current.quiet)
	} else if current != nil {
		<-current.quiet
	}
}

// beginTurn is called with the lock.
func (t *uploadTurns) beginTurn() *turn {
	own := &turn{began: time.Now(), quiet: make(chan struct{}), ended: make(chan struct{})}
	t.turn, own.limit = own, time.AfterFunc(holdMin+t.readTime(), func() { t.limit(own) })
	return own
}

// limit ends a turn whose time is over, unless a write only waits for its cut.
func (t *uploadTurns) limit(over *turn) {
	_, isForWrite := t.requests.since()
	t.change(func() {
		if isForWrite && t.turn == over && time.Since(over.began) < holdMax {
			over.limit.Reset(admitTime)
		} else {
			t.end(over)
		}
	})
}

func (t *uploadTurns) change(do func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	do()
}

// release lets the bodies flow. A cut that waits for the end of a file would otherwise hold it up, and then replicate half of it.
func (t *uploadTurns) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end(t.turn)
	if t.released != nil {
		close(t.released)
		t.released = nil
	}
}

// endWrite is called with the lock.
func (t *uploadTurns) endWrite() {
	t.writes--
	if t.writes == 0 {
		t.end(t.turn)
	}
}

// end ends a turn, unless it is nil or has ended. A body that has waited then has half as long for itself.
func (t *uploadTurns) end(ending *turn) {
	if ending == nil || t.turn != ending {
		return
	}
	t.turn = nil
	if ending.hasHeld {
		t.nextTurn = time.Now().Add(time.Since(ending.began) / 2)
	}
	ending.limit.Stop()
	close(ending.ended)
}

// awaitQuiet gives the program some time to write the bytes that it has got: a moment if the files lack no more of them than usual.
func (t *uploadTurns) awaitQuiet(dir *keydir.Directory) {
	for began := time.Now(); ; {
		time.Sleep(quietMin)
		grown, quiet := dir.GrownSize(), time.Since(dir.ChangedAt())
		t.mu.Lock()
		unwritten, long := t.passed-grown, quietLong+t.readTime()/10
		waited := time.Since(began)
		isDone := quiet >= quietMin && (grown == 0 || unwritten <= t.unwritten) || min(quiet, waited) >= long || waited > holdMin/2
		if isDone && grown > 0 {
			t.unwritten = max(unwritten, t.unwritten*3/4)
		}
		t.mu.Unlock()
		if isDone {
			return
		}
	}
}

// body is the part of an unsafe request in the turns.
type body struct {
	// uploadTurns.mu guards these.
	isInside, isUpload bool
	fed                int64 // its part of uploadTurns.passed

	passed, unpaced int64         // bytes: all, and since the last step
	unchecked       int64         // bytes since checkRoom has last looked at the disks
	cut             chan struct{} // is closed after the cut of the last step
}

// enterWrite has an unsafe request wait for its turn.
func (v *visit) enterWrite() {
	c := v.files
	c.turns.beginWrite(c.dir)
	c.dir.AddWrites(0, 1)
	c.turns.change(func() { v.body.isInside = true })
}

// leaveWrite ends what enterWrite has begun, if it has.
func (v *visit) leaveWrite() {
	c, b := v.files, &v.body
	c.turns.change(func() {
		if b.isInside && b.isUpload {
			c.dir.AddWrites(-1, 0)
			c.turns.uploads, c.turns.passed, c.turns.unwritten = c.turns.uploads-1, c.turns.passed-b.fed, 0
		} else if b.isInside {
			c.dir.AddWrites(0, -1)
			c.turns.endWrite()
		}
		b.isInside = false
	})
}

func (v *visit) isUpload() (is bool) {
	v.files.turns.change(func() { is = v.body.isUpload })
	return is
}

// pace implements gate.Request.Pace.
func (v *visit) pace(part []byte) error {
	c, b, t := v.files, &v.body, &v.files.turns
	if err := v.checkRoom(len(part)); err != nil {
		return err
	}
	b.passed += int64(len(part))
	if b.passed < uploadMin || len(part) == 0 {
		return nil
	}
	v.keepUp(len(part))
	t.mu.Lock()
	if b.isInside && !b.isUpload {
		b.isUpload = true
		c.dir.AddWrites(1, -1)
		t.uploads++
		t.endWrite()
	}
	if current := t.turn; current != nil {
		current.hasHeld = true
		t.mu.Unlock()
		<-current.ended
		t.mu.Lock()
	}
	if b.isInside {
		t.passed, b.fed = t.passed+b.passed-b.fed, b.passed
	}
	t.mu.Unlock()
	c.dir.Feed(part)
	return nil
}

// keepUp has the replicas keep up with a body. The response gets the errors of its cuts.
func (v *visit) keepUp(bytes int) {
	c, b := v.files, &v.body
	b.unpaced += int64(bytes)
	mayFlow := b.unpaced >= laggingStep && c.dir.IsGrowing()
	if !mayFlow && b.unpaced < uploadStep {
		return
	}
	b.unpaced = 0
	if b.cut != nil && !c.turns.awaitCut(b.cut) {
		return
	}
	if !mayFlow {
		c.turns.awaitQuiet(c.dir)
	}
	before, done := c.begun.Load(), make(chan struct{})
	go func() { // it ends with the cut, for which the response waits too
		defer close(done)
		c.cutAhead(before)
	}()
	b.cut = done
	if !mayFlow {
		c.turns.awaitCut(done)
	}
}

// awaitCut reports whether a cut has ended. It returns earlier if a cut waits for a file, which the body may have to finish.
func (t *uploadTurns) awaitCut(done <-chan struct{}) bool {
	t.mu.Lock()
	if t.released == nil {
		t.released = make(chan struct{})
	}
	released := t.released
	t.mu.Unlock()
	select {
	case <-done:
		return true
	case <-released:
		return false
	}
}
