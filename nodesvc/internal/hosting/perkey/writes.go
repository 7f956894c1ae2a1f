package perkey

import (
	"sync"
	"time"
)

// writes is what a cutter knows of the unsafe requests in the program.
type writes struct {
	mu            sync.Mutex
	unanswered    map[*visit]time.Time // since when each is in the program
	acknowledging int                  // responses to them that wait for a cut
	overlapping   int                  // the same for uploads and sockets, which do not take turns with an upload
	confirmedAt   time.Time            // of the last successful response
	savedAt       time.Time            // of one that has changed a file, or of such a start
	unsavedAt     time.Time            // of one that has changed no file, if none has changed since
	unsavedSince  time.Time            // of the first such response, if unsavedAt is set
}

func (w *writes) change(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

// since returns WritingSince and IsForWrite of a keydir.Cut.
func (w *writes) since() (first time.Time, isForWrite bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, began := range w.unanswered {
		if w.overlapping == 0 && (first.IsZero() || began.Before(first)) {
			first = began
		}
	}
	return first, w.acknowledging > 0
}

// noteUnsaved is called for a successful response that has changed no file. The writes are locked.
func (w *writes) noteUnsaved() {
	if time.Since(w.unsavedAt) > SaveWaitMax { // the earlier one was a read, or no wait could cover its save
		w.unsavedSince = time.Now()
	}
	w.unsavedAt = time.Now()
}
