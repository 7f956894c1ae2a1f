package controlplane

import (
	"context"
	"reflect"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/leases"
)

// addressPromises has the promises of this member about floating addresses, and wakes the claims that wait for another one.
type addressPromises struct {
	self    api.MemberID
	members func() []api.Member

	mu      sync.Mutex
	table   *leases.Table
	voters  string        // fingerprint of the voters by which the promises count
	changed chan struct{} // closed when an address has got another holder, or none
}

func newAddressPromises(self api.MemberID, members func() []api.Member, now time.Time) *addressPromises {
	return &addressPromises{self: self, members: members, table: leases.New(now), changed: make(chan struct{})}
}

// claim makes the promises that are possible now. changed is closed, or next has come, when there may be others.
func (p *addressPromises) claim(now time.Time, voters string, id api.ProxyID, claims api.AddressClaims) (promises []api.AddressPromise, changed <-chan struct{}, next time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.voters != voters {
		p.voters = voters
		p.table.Pause(now)
	}
	if claims.Voters != voters {
		return []api.AddressPromise{}, p.changed, time.Time{}
	}
	before := p.table.Changes()
	promises = p.table.Claim(now, id, claims)
	if p.table.Changes() != before {
		close(p.changed)
		p.changed = make(chan struct{})
	}
	return promises, p.changed, p.table.NextEnd(now, claims.Claims)
}

// ClaimAddresses returns this member's promises about floating addresses to a proxy. If they are as the proxy knows them, it waits.
func (p *addressPromises) ClaimAddresses(ctx context.Context, id api.ProxyID, claims api.AddressClaims) (api.AddressPromises, *api.Problem) {
	deadline := time.Now().Add(time.Duration(claims.Wait))
	for {
		voters := p.addressVoters()
		if len(voters) == 0 {
			return api.AddressPromises{}, api.NewProblem(api.CodeNoLeader, "this member does not belong to a cluster yet")
		}
		now := time.Now()
		addresses, changed, next := p.claim(now, api.FingerprintOf(voters), id, claims)
		if len(addresses) == 0 || !now.Before(deadline) || !reflect.DeepEqual(addresses, claims.Known) {
			return api.AddressPromises{Member: p.self, Voters: voters, Addresses: addresses}, nil
		}
		if next.IsZero() || next.After(deadline) {
			next = deadline
		}
		timer := time.NewTimer(time.Until(next))
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return api.AddressPromises{}, api.NewProblem(api.CodeNoLeader, "the request has ended")
		}
	}
}

// addressVoters returns the members whose promises count.
func (p *addressPromises) addressVoters() (voters []api.AddressVoter) {
	for _, member := range p.members() {
		if member.Voter {
			voters = append(voters, api.AddressVoter{ID: member.ID, API: member.API})
		}
	}
	return voters
}
