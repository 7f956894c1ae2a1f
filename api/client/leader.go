package client

import (
	"context"
	"sync"
)

// leaderSearch finds out which member is the leader, from the responses of the others: they forward a request, and say so. At a
// distance, a request that goes straight to the leader saves a round trip.
type leaderSearch struct {
	inUseFrom func(first int) []int // see members.inUseFrom

	mu        sync.Mutex
	member    int                // gets the next request
	forwarded int                // members that have forwarded one since the leader changed
	name      string             // the leader's id
	term      context.Context    // ends when another member becomes leader
	end       context.CancelFunc // ends term
}

func newLeaderSearch(inUseFrom func(int) []int, first int) *leaderSearch {
	l := &leaderSearch{inUseFrom: inUseFrom, member: first}
	l.term, l.end = context.WithCancel(context.Background())
	return l
}

func (l *leaderSearch) next() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.member = l.inUseFrom(l.member)[0]
	return l.member
}

// hear records whom a response names as the leader, "" if it names none.
func (l *leaderSearch) hear(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if name == "" || name == l.name {
		return
	}
	if l.name != "" {
		l.end()
		l.term, l.end = context.WithCancel(context.Background())
	}
	l.name, l.forwarded = name, 0
}

// responded records whether a member has forwarded a request. If no member that the client knows is the leader, the search ends.
func (l *leaderSearch) responded(member int, forwarded bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !forwarded:
		l.member = member
	case member == l.member && l.forwarded < len(l.inUseFrom(member))-1:
		l.forwarded++
		l.member = l.inUseFrom(member + 1)[0]
	}
}

// skip records that a member did not respond.
func (l *leaderSearch) skip(member int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if member == l.member {
		l.member = l.inUseFrom(member + 1)[0]
	}
}

// duringTerm returns a context that also ends when another member becomes leader: a leader that has vanished does not respond.
func (l *leaderSearch) duringTerm(ctx context.Context) (context.Context, context.CancelFunc) {
	l.mu.Lock()
	term := l.term
	l.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(term, cancel)
	return ctx, func() { stop(); cancel() }
}
