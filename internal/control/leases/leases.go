// Package leases has the promises that one member of the control plane makes about floating addresses. A proxy that has the promises
// of a majority holds the address.
//
// The promises are only in memory, and need neither a leader nor the log. The invariants: a member promises an address to one proxy at a
// time, and forgets a promise only when it has ended or the proxy has released the address. A member that may have forgotten promises,
// because it has just started, or that counts by other voters than before, makes none for as long as a promise lasts, except to a proxy
// that has the address already. Majorities of two sets of voters that follow each other overlap, because Raft changes one voter at a
// time; that pause is for sets that are further apart.
//
// The package is pure: the caller passes the time.
package leases

import (
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// CandidateTimeout is how long after its last claim a proxy counts as a candidate.
const CandidateTimeout = time.Second

// Claimant is a process of a proxy.
type Claimant struct {
	Proxy   api.ProxyID
	Process string
}

// Table has the promises of a member.
type Table struct {
	pausedUntil time.Time
	addresses   map[string]*address
	claimants   map[Claimant]claimant
	changes     uint64
}

// Changes is another number whenever an address has got another holder, or none.
func (t *Table) Changes() uint64 { return t.changes }

type address struct {
	holder  Claimant
	claimed uint64    // the number of the holder's newest claim
	until   time.Time // when the promise ends
	// next is the proxy for which the address was released: another one, or a new process of the same. Others must wait until nextUntil.
	next      api.ProxyID
	nextUntil time.Time
	wanted    map[Claimant]time.Time // when each claimant has last asked for it
	released  map[Claimant]uint64    // the number of each claimant's last release
}

type claimant struct {
	seen  time.Time
	admin string
}

// New returns the table of a member that has just started.
func New(now time.Time) *Table {
	t := &Table{addresses: make(map[string]*address), claimants: make(map[Claimant]claimant)}
	t.Pause(now)
	return t
}

// Pause is called when the voters have changed.
func (t *Table) Pause(now time.Time) { t.pausedUntil = now.Add(api.AddressLease) }

// Claim makes the promises that are possible to a proxy.
func (t *Table) Claim(now time.Time, proxy api.ProxyID, request api.AddressClaims) []api.AddressPromise {
	t.forget(now)
	from := Claimant{proxy, request.Process}
	t.claimants[from] = claimant{now, request.Admin}
	promises := make([]api.AddressPromise, len(request.Claims))
	for i, claim := range request.Claims {
		promises[i] = t.claim(now, from, request.Number, claim)
	}
	return promises
}

func (t *Table) claim(now time.Time, from Claimant, number uint64, claim api.AddressClaim) api.AddressPromise {
	a := t.addresses[claim.Address]
	if a == nil {
		a = &address{wanted: make(map[Claimant]time.Time), released: make(map[Claimant]uint64)}
		t.addresses[claim.Address] = a
	}
	switch {
	case number < a.released[from], a.holder == from && number < a.claimed: // it has been overtaken by a newer one
	case claim.State == api.AddressReleased:
		a.released[from] = number
		t.release(now, a, from, claim.Next)
	default:
		a.wanted[from] = now
		if t.mayPromise(now, claim, a, from) {
			if a.holder != from || !now.Before(a.until) {
				t.changes++
			}
			a.holder, a.claimed, a.until, a.next = from, number, now.Add(api.AddressLease), ""
		}
	}
	promise := api.AddressPromise{Address: claim.Address}
	if now.Before(a.until) {
		promise.Holder, promise.Promised = a.holder.Proxy, a.holder == from
	}
	if promise.Promised {
		promise.Next = t.successor(now, claim.Address, from)
	}
	promise.Others = t.others(a, from)
	return promise
}

func (t *Table) release(now time.Time, a *address, from Claimant, next api.ProxyID) {
	delete(a.wanted, from)
	if a.holder != from || !now.Before(a.until) {
		return
	}
	t.changes++
	a.until = now
	a.next, a.nextUntil = next, now.Add(CandidateTimeout/2)
	if next == from.Proxy { // the address is still on the interface
		a.nextUntil = now.Add(api.AddressLease)
	}
}

func (t *Table) mayPromise(now time.Time, claim api.AddressClaim, a *address, from Claimant) bool {
	switch {
	case now.Before(a.until):
		return a.holder == from
	case claim.State == api.AddressHeld:
		return true // a majority has promised it, so no other proxy can have one
	case now.Before(t.pausedUntil):
		return false
	case a.next != "" && now.Before(a.nextUntil):
		return a.next == from.Proxy
	default:
		return t.preferred(now, claim.Address, a) == from
	}
}

// preferred returns the candidate that gets a free address: the one with the fewest addresses. All members choose the same one if they
// know the same candidates.
func (t *Table) preferred(now time.Time, name string, a *address) (best Claimant) {
	for candidate := range a.wanted {
		if best == (Claimant{}) || t.rank(now, name, candidate) < t.rank(now, name, best) {
			best = candidate
		}
	}
	return best
}

// rank orders the candidates for an address.
func (t *Table) rank(now time.Time, name string, candidate Claimant) uint64 {
	return uint64(len(t.held(now, candidate)))<<48 | rankHash(name, candidate)>>16
}

func rankHash(name string, candidate Claimant) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(name + " " + string(candidate.Proxy))) // never fails
	return hash.Sum64()
}

// held lists the addresses that are promised to a claimant, in order.
func (t *Table) held(now time.Time, by Claimant) (names []string) {
	for name, a := range t.addresses {
		if a.holder == by && now.Before(a.until) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// successor returns the proxy to which the holder should hand an address over: one that has at least two fewer. It is named for one
// address of the holder at a time.
func (t *Table) successor(now time.Time, name string, holder Claimant) api.ProxyID {
	held := t.held(now, holder)
	if len(held) < 2 || held[len(held)-1] != name {
		return ""
	}
	best := t.preferred(now, name, t.addresses[name])
	if len(t.held(now, best))+2 > len(held) {
		return ""
	}
	return best.Proxy
}

func (t *Table) others(a *address, than Claimant) (list []api.AddressCandidate) {
	for candidate := range a.wanted {
		if candidate != than {
			list = append(list, api.AddressCandidate{ID: candidate.Proxy, Admin: t.claimants[candidate].admin})
		}
	}
	slices.SortFunc(list, func(a, b api.AddressCandidate) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return list
}

// forget removes claimants that have not asked for long, and addresses that no one wants.
func (t *Table) forget(now time.Time) {
	for id, known := range t.claimants {
		if now.Sub(known.seen) > CandidateTimeout {
			delete(t.claimants, id)
			for _, a := range t.addresses {
				delete(a.released, id)
			}
		}
	}
	for name, a := range t.addresses {
		for id, asked := range a.wanted {
			if now.Sub(asked) > CandidateTimeout {
				delete(a.wanted, id)
			}
		}
		if len(a.wanted) == 0 && !now.Before(a.until) && !now.Before(a.nextUntil) {
			delete(t.addresses, name)
		}
	}
}

// NextEnd returns when the next promise about one of the addresses ends, or the pause. The zero time means never.
func (t *Table) NextEnd(now time.Time, claims []api.AddressClaim) (next time.Time) {
	consider := func(at time.Time) {
		if at.After(now) && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	consider(t.pausedUntil)
	for _, claim := range claims {
		if a := t.addresses[claim.Address]; a != nil {
			consider(a.until)
			consider(a.nextUntil)
		}
	}
	return next
}
