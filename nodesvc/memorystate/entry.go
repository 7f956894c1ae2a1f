package memorystate

import (
	"container/list"
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// version is what the header Stead-State says: which copy of a state, and how often the service has changed it since it got it.
type version struct {
	copy    uint64
	change  uint64
	counted bool // the service counts its changes
}

// parseVersion parses "7" or "7.3": copy 7 after three changes.
func parseVersion(text string) (v version, err error) {
	number, change, counted := strings.Cut(text, ".")
	v.copy, err = strconv.ParseUint(number, 10, 63)
	if err == nil && counted {
		v.change, err = strconv.ParseUint(change, 10, 63)
	}
	if err != nil {
		return version{}, unusable("%s is %q, not the number of a copy", HeaderState, api.Truncate(text))
	}
	v.counted = counted
	return v, nil
}

// entry is what is known of the state of one key, and of the copy that the service has.
type entry struct {
	slot    api.Slot
	key     []byte
	turns   turns
	storing chan struct{} // has an element while a state is replicated

	mu      sync.Mutex
	copy    uint64        // the number of the copy that the service must have
	taken   bool          // a process of the service has got it
	change  uint64        // the last change of the copy that is replicated
	stored  uint64        // how many states were replicated since the entry exists
	undone  uint64        // how often something was undone
	common  *content      // the common state, nil if it is not known
	epoch   api.Epoch     // in which common is that
	changed chan struct{} // closed when copy or change have changed
	written time.Time     // when a state was last replicated

	interrupted bool                // the copy may have a change of a request that the gate has ended
	replaced    chan struct{}       // see whenReplaced; nil: nothing waits for it
	holding     map[*visit]struct{} // requests and sockets that hold the slot
	running     map[*activity]struct{}
	polls       pollPaths
	warming     warming

	// The lock of States guards these.
	users int // requests, sockets and calls of the service that use the entry
	used  time.Time
	queue *list.List    // of unusedEntries, if there are no users
	place *list.Element // in queue
}

func (e *entry) wake() {
	close(e.changed)
	e.changed = make(chan struct{})
}

// renew gives the copy a new number: the service must get the state again. The entry must be locked.
func (e *entry) renew(number uint64) {
	e.copy, e.change, e.taken, e.interrupted = number, 0, false, false
	e.wake()
}

// snapshot is what an entry was when a request was sent to the service.
type snapshot struct{ copy, undone, stored uint64 }

func (e *entry) snapshot() snapshot {
	e.mu.Lock()
	defer e.mu.Unlock()
	return snapshot{e.copy, e.undone, e.stored}
}

// await waits until the change that a response has seen is replicated, or the copy is outdated.
func (e *entry) await(ctx context.Context, seen version) error {
	for {
		e.mu.Lock()
		copy, change, changed := e.copy, e.change, e.changed
		e.mu.Unlock()
		switch {
		case copy != seen.copy:
			return errOutdated
		case !seen.counted || seen.change <= change:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return errNotStored
		}
	}
}

// endStreams ends the sockets and event streams on which the service reports changes of its copy, so that their clients connect again.
// The entry must be locked.
func (e *entry) endStreams() {
	if e.replaced != nil {
		close(e.replaced)
		e.replaced = nil
	}
}

// whenReplaced returns a channel that endStreams closes.
func (e *entry) whenReplaced() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.replaced == nil {
		e.replaced = make(chan struct{})
	}
	return e.replaced
}

// within returns a context for updates of the key. If a request or socket holds the slot, they are part of it: a handover that has
// begun waits for them.
func (e *entry) within(ctx context.Context) context.Context {
	e.mu.Lock()
	defer e.mu.Unlock()
	for v := range e.holding {
		return context.WithoutCancel(v.held)
	}
	return ctx
}
