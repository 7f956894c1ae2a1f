package client

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
)

// members has the addresses of members. The preferred one, which responded last, gets the next request.
type members struct {
	given  int // how many addresses are from Config.Members
	leader *leaderSearch

	mu        sync.Mutex
	all       []memberAddress // the given ones, then the learned ones. A member is an index into it, so it never shrinks
	preferred int
	own       api.ClusterID // the client's cluster; "" until it follows one that has nodes
	list      memberList
}

// memberAddress is what a client knows about one address.
type memberAddress struct {
	url      string
	cluster  api.ClusterID // that it named last; "" if it has named none
	isListed bool          // the control plane lists a member there
	isAbsent bool          // its last probe has found no member of the list's cluster
}

func (a memberAddress) hostPort() string {
	_, address, _ := strings.Cut(a.url, "://")
	return address
}

func newMembers(urls []string, first int) *members {
	m := &members{given: len(urls), preferred: first}
	for _, url := range urls {
		m.all = append(m.all, memberAddress{url: url})
	}
	m.leader = newLeaderSearch(m.inUseFrom, first)
	return m
}

// addresses returns host:port of each given member.
func (m *members) addresses() (addresses []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, address := range m.all[:m.given] {
		addresses = append(addresses, address.hostPort())
	}
	return addresses
}

func (m *members) url(member int) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all[member].url
}

// count returns how many members there are. More addresses may be in use, because several can lead to one member.
func (m *members) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(m.given, len(m.list.Members))
}

// inUseFrom returns the members that get requests, in the order in which to try them. There is always one.
func (m *members) inUseFrom(first int) []int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.inUseLocked(first)
}

func (m *members) inUseLocked(first int) []int {
	hasSettled := false
	for member := range m.all {
		hasSettled = hasSettled || m.isSettledLocked(member)
	}
	inUse := make([]int, 0, len(m.all))
	for i := range m.all {
		member := (first + i) % len(m.all)
		isSpared := hasSettled && m.all[member].isAbsent
		isTried := member < m.given && !isSpared
		if isTried || m.isSettledLocked(member) {
			inUse = append(inUse, member)
		}
	}
	return inUse
}

// isSettledLocked reports whether an address needs no probe: it is listed, and either it was given or it has named the list's cluster.
func (m *members) isSettledLocked(member int) bool {
	address := m.all[member]
	isTrusted := member < m.given || address.cluster == m.list.Cluster
	return address.isListed && isTrusted
}

func (m *members) preferredMember() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.inUseLocked(m.preferred)[0]
}

func (m *members) prefer(member int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.preferred = member
}

// responded records a member's response. Requests for the leader do not change which member gets the others: watches are to be
// spread over all members.
func (m *members) responded(member int, req request, got resp) {
	if req.direct {
		m.leader.responded(member, got.forwarded)
	} else {
		m.prefer(member)
	}
}

// skip prefers the next member if the given one is still preferred.
func (m *members) skip(member int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.inUseLocked(m.preferred)[0] == member {
		m.preferred = (member + 1) % len(m.all)
	}
}

// setCluster sets the client's cluster.
func (m *members) setCluster(own api.ClusterID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own = own
}

// cluster returns the client's cluster, or "" if it is not known. The one of the context takes precedence.
func (m *members) cluster(ctx context.Context) api.ClusterID {
	if own, _ := ctx.Value(clusterKey{}).(api.ClusterID); own != "" {
		return own
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.own
}

// setClusterOf records the cluster that a member named. It reports whether the member named another one before.
func (m *members) setClusterOf(member int, named api.ClusterID) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	changed = m.all[member].cluster != named
	m.all[member].cluster = named
	return changed
}

// mostAreOutside reports whether more than half of the given members named another cluster than own, and no learned one named own.
func (m *members) mostAreOutside(own api.ClusterID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.ContainsFunc(m.all[m.given:], func(a memberAddress) bool { return a.isListed && a.cluster == own }) {
		return false
	}
	outside := 0
	for _, address := range m.all[:m.given] {
		if address.cluster != "" && address.cluster != own {
			outside++
		}
	}
	return 2*outside > m.given
}

// forgetOthers returns the members that have not named the given cluster, and forgets what they named, which may have changed.
func (m *members) forgetOthers(cluster api.ClusterID) []int {
	m.mu.Lock()
	defer m.mu.Unlock()
	var others []int
	for _, member := range m.inUseLocked(0) {
		if m.all[member].cluster != cluster {
			m.all[member].cluster = ""
			others = append(others, member)
		}
	}
	return others
}

// mostAgree reports whether more members named the given cluster than any other one.
func (m *members) mostAgree(on api.ClusterID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	votes := make(map[api.ClusterID]int)
	for _, member := range m.inUseLocked(0) {
		votes[m.all[member].cluster]++
	}
	for named, count := range votes {
		if named != "" && named != on && count >= votes[on] {
			return false
		}
	}
	return true
}
