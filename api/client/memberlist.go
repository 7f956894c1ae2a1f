package client

import (
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

const (
	listedMax = 16     // addresses in a list; a longer one is ignored
	noMembers = "none" // in api.HeaderMembers of a client that has no list yet
)

// memberList has the members as the control plane lists them.
type memberList struct {
	Cluster api.ClusterID `json:"cluster"` // of the ring that the client follows, even if that has no nodes
	Members []string      `json:"members"` // host:port
}

func (l memberList) isValid() bool {
	hasInvalid := slices.ContainsFunc(l.Members, func(address string) bool { return api.ValidateAddress(address) != nil })
	return l.Cluster != "" && len(l.Members) > 0 && len(l.Members) <= listedMax && !hasInvalid
}

// header returns the value of api.HeaderMembers.
func (l memberList) header() string {
	if len(l.Members) == 0 {
		return noMembers
	}
	return strings.Join(l.Members, ",")
}

func (m *members) listed() memberList {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.list
}

// expectListsOf says which cluster's lists count. Another cluster's list is requested again, so that it is saved under the right id.
func (m *members) expectListsOf(cluster api.ClusterID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.list.Cluster != cluster {
		m.list = memberList{Cluster: cluster}
	}
}

// setList replaces the list by a valid one of the same cluster, and reports whether that has changed it.
func (m *members) setList(list memberList) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if list.Cluster != m.list.Cluster || slices.Equal(list.Members, m.list.Members) || !list.isValid() {
		return false
	}
	m.list = list
	for _, address := range list.Members {
		m.addLocked(address)
	}
	for member, address := range m.all {
		m.all[member].isListed = slices.Contains(list.Members, address.hostPort())
	}
	return true
}

// addLocked gives a listed address an index. It reuses that of a member which neither this list nor the one before has.
func (m *members) addLocked(address string) {
	if slices.ContainsFunc(m.all, func(a memberAddress) bool { return a.hostPort() == address }) {
		return
	}
	scheme, _, _ := strings.Cut(m.all[0].url, "://")
	added := memberAddress{url: scheme + "://" + address}
	learned := m.all[m.given:]
	free := slices.IndexFunc(learned, func(a memberAddress) bool { return !a.isListed && !slices.Contains(m.list.Members, a.hostPort()) })
	if free < 0 {
		m.all = append(m.all, added)
		return
	}
	learned[free] = added
}

// doubtful returns the members that need a probe: the given ones that are not listed, and the listed ones that were never reached.
func (m *members) doubtful() (doubtful []int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.list.Members) == 0 {
		return nil
	}
	for member, address := range m.all {
		isCandidate := member < m.given || address.isListed
		if isCandidate && !m.isSettledLocked(member) {
			doubtful = append(doubtful, member)
		}
	}
	return doubtful
}

// recordProbe records the cluster that a probe of a URL has found, "" for none. It reports whether that is the list's.
func (m *members) recordProbe(url string, named api.ClusterID) (isOwn bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	isOwn = named == m.list.Cluster
	for member := range m.all {
		if address := &m.all[member]; address.url == url {
			address.isAbsent = !isOwn
			if isOwn {
				address.cluster = named
			}
		}
	}
	return isOwn
}

// Addresses returns the base URLs with which another client of the same cluster should begin. They are those that this client uses,
// or all that it knows while no member of its cluster has responded.
func (c *Client) Addresses() []string {
	m := c.members
	m.mu.Lock()
	defer m.mu.Unlock()
	inUse := m.inUseLocked(0)
	hasContact := slices.ContainsFunc(inUse, func(member int) bool { return m.all[member].cluster == m.list.Cluster })
	var urls []string
	for member, address := range m.all {
		mayHelp := !hasContact && address.isListed
		if mayHelp || slices.Contains(inUse, member) {
			urls = append(urls, address.url)
		}
	}
	return urls
}
