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

// position is what the header Stead-State says: which version of a state, and how often the service has changed it since it got it.
type position struct {
	version uint64
	change  uint64
	counted bool // the service counts its changes
}

// parsePosition parses "7" or "7.3": version 7 after three changes.
func parsePosition(text string) (p position, err error) {
	number, change, counted := strings.Cut(text, ".")
	p.version, err = strconv.ParseUint(number, 10, 63)
	if err == nil && counted {
		p.change, err = strconv.ParseUint(change, 10, 63)
	}
	if err != nil {
		return position{}, unusable("%s is %q, not a version", HeaderState, api.Truncate(text))
	}
	p.counted = counted
	return p, nil
}

// entry is what is known of the state of one key, and of the version that the service has.
type entry struct {
	slot    api.Slot
	key     []byte
	turns   turns
	storing chan struct{} // has an element while a state is replicated

	mu      sync.Mutex
	version uint64        // that the service must have
	taken   bool          // a process of the service has got it
	change  uint64        // the last change of the version that is replicated
	stored  uint64        // how many states were replicated since the entry exists
	writes  uint64        // how many unsafe requests were sent since then
	undone  uint64        // how often something was undone
	common  *content      // the common state, nil if it is not known
	epoch   api.Epoch     // in which common is that
	changed chan struct{} // closed when version or change have changed
	written time.Time     // when a state was last replicated

	refusal     refusal       // the last one
	interrupted bool          // the service may have a change of a request that the gate has ended
	replaced    chan struct{} // see whenReplaced; nil: nothing waits for it
	holding     list.List     // of *visit: requests and sockets that hold the slot, the oldest first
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

// renew begins a new version: the service must get the state again. The entry must be locked.
func (e *entry) renew(version uint64) {
	e.version, e.change, e.taken, e.interrupted = version, 0, false, false
	e.wake()
}

// counts are the numbers of an entry at one moment. A response compares them with those from when its request was sent.
type counts struct{ version, undone, stored uint64 }

func (e *entry) counts() counts {
	e.mu.Lock()
	defer e.mu.Unlock()
	return counts{e.version, e.undone, e.stored}
}

// settled returns headerSettled for a request that has its turn, and counts the request if it is unsafe.
func (e *entry) settled(isSafe bool) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	text := strconv.FormatUint(e.writes, 10) + "." + strconv.FormatUint(e.change, 10)
	if !isSafe {
		e.writes++
	}
	return text
}

// await waits until the change that a response has seen is replicated, or the version is outdated.
func (e *entry) await(ctx context.Context, seen position) error {
	for {
		e.mu.Lock()
		version, change, changed, refusal := e.version, e.change, e.changed, e.refusal
		e.mu.Unlock()
		switch {
		case version != seen.version:
			return refusal.explain(seen)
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

// endStreams ends the sockets and event streams on which the service reports its changes, so that their clients connect again.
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
	if newest := e.holding.Back(); newest != nil { // older ones may be from before a failover
		return context.WithoutCancel(newest.Value.(*visit).held)
	}
	return ctx
}
