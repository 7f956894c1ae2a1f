package liveness

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// ProxyForgottenAfter is how long a proxy stays listed after its last heartbeat.
	ProxyForgottenAfter = 10 * time.Minute
	// ProxiesMax is how many proxies can be listed.
	ProxiesMax = 10_000
)

// Fleet stores the last heartbeat of each proxy. It is not safe for concurrent use.
type Fleet struct {
	proxies map[api.ProxyID]*proxyRecord
	// changed: a proxy was added or removed, or changed an address, since the last call of RosterChanged.
	changed bool
}

type proxyRecord struct {
	beat     api.ProxyBeat
	lastBeat time.Time
	// inherited: only the previous leader has received heartbeats of the proxy.
	inherited bool
	published string // its status at the last call of RosterChanged
	cutOff    string // see api.Proxy
	challenge challenge
	port      silentPort
}

// NewFleet returns an empty fleet. Running proxies are in it after their next heartbeat.
func NewFleet() *Fleet { return &Fleet{proxies: make(map[api.ProxyID]*proxyRecord)} }

// RecordBeat records a heartbeat. It refuses the heartbeat if the list is full, or if another proxy uses the same ID: the two
// would alternate in DNS, and the failure of one would go unnoticed.
func (f *Fleet) RecordBeat(id api.ProxyID, beat api.ProxyBeat, now time.Time) *api.Problem {
	record, known := f.proxies[id]
	if !known && len(f.proxies) >= ProxiesMax {
		return api.NewProblem(api.CodeOverloaded, "%d proxies are listed already", ProxiesMax)
	}
	if known && record.atOtherAddress(beat.Address, now) {
		return api.NewProblem(api.CodeProxyIDInUse, "proxy %s also runs at %s", id, record.beat.Address).InField("address").
			WithNext("give each proxy its own --id")
	}
	if !known {
		record = &proxyRecord{}
		f.proxies[id] = record
	}
	f.changed = f.changed || record.beat.Address != beat.Address || record.beat.Admin != beat.Admin
	record.beat, record.lastBeat, record.inherited = beat, now, false
	record.challenge, record.port = challenge{}, silentPort{}
	record.beat.Traffic = nil // package traffic keeps it
	return nil
}

// LastBeat returns how long ago a proxy sent its last heartbeat. known is false if this leader has received none.
func (f *Fleet) LastBeat(id api.ProxyID, now time.Time) (ago time.Duration, known bool) {
	record, known := f.proxies[id]
	if !known || record.inherited {
		return 0, false
	}
	return now.Sub(record.lastBeat), true
}

// SetCutOff records why a proxy is cut off, or with an empty reason that it is not.
func (f *Fleet) SetCutOff(id api.ProxyID, reason string) {
	record, known := f.proxies[id]
	if known && record.cutOff != reason {
		record.cutOff, f.changed = reason, true
	}
}

// CutOff returns why a proxy is cut off; "" if it is not.
func (f *Fleet) CutOff(id api.ProxyID) string {
	record, known := f.proxies[id]
	if !known {
		return ""
	}
	return record.cutOff
}

// HasSuccessor reports whether a proxy that is up and not cut off could take one of this proxy's floating addresses.
func (f *Fleet) HasSuccessor(id api.ProxyID, now time.Time) bool {
	record, known := f.proxies[id]
	if !known {
		return false
	}
	own := record.usableFloating()
	isOwn := func(address string) bool { return slices.Contains(own, address) }
	for _, other := range f.proxies {
		canServe := other != record && other.cutOff == "" && other.status(now) == api.ProxyUp
		if canServe && slices.ContainsFunc(other.usableFloating(), isOwn) {
			return true
		}
	}
	return false
}

// usableFloating returns the floating addresses that the proxy holds or could take.
func (p *proxyRecord) usableFloating() []string {
	addresses := slices.Clone(p.beat.FloatingAddresses)
	for _, standby := range p.beat.FloatingStandby {
		if standby.Fault == "" {
			addresses = append(addresses, standby.Address)
		}
	}
	return addresses
}

// atOtherAddress reports whether the proxy is up at another address. It does not count as up if it is draining, or if this
// leader has received no heartbeat of it.
func (p *proxyRecord) atOtherAddress(address string, now time.Time) bool {
	return p.beat.Address != address && !p.inherited && p.status(now) == api.ProxyUp
}

// Forget removes proxies that have sent no heartbeat for ProxyForgottenAfter. With needsProof, it keeps those that may still run.
func (f *Fleet) Forget(now time.Time, needsProof bool) {
	var mayRun map[api.ProxyID]*proxyRecord
	for id, proxy := range f.proxies {
		if now.Sub(proxy.lastBeat) <= ProxyForgottenAfter {
			continue
		}
		if needsProof && mayRun == nil {
			mayRun = maps.Collect(f.expected(now))
		}
		if mayRun[id] == nil || proxy.port.hasRefused {
			delete(f.proxies, id)
			f.changed = true
		}
	}
}

// List returns the proxies of the roster, ordered by ID, and how far each is behind the current ring version. An inherited
// proxy is left out until it is down or sends a heartbeat, because its ring version is not known.
func (f *Fleet) List(now time.Time, current api.Version) []api.Proxy {
	list := make([]api.Proxy, 0, len(f.proxies))
	for id, proxy := range f.expected(now) {
		if proxy.inherited && proxy.status(now) != api.ProxyDown {
			continue
		}
		shown := api.Proxy{
			ID: id, Address: proxy.beat.Address, Admin: proxy.beat.Admin,
			Version: proxy.beat.Version, Nack: proxy.beat.Nack, Domains: proxy.beat.Domains, Certificate: proxy.beat.Certificate,
			Routes: proxy.beat.Routes, Scheme: proxy.beat.Scheme, Entrance: proxy.beat.Entrance, CertifiedNames: proxy.beat.CertifiedNames,
			Status: proxy.status(now), LastBeat: api.Duration(now.Sub(proxy.lastBeat).Round(time.Millisecond)),
		}
		if shown.Status != api.ProxyDown {
			shown.Troubles, shown.CutOff, shown.InFlight = proxy.beat.Troubles, proxy.cutOff, proxy.beat.InFlight
			shown.Quiet, shown.Strays = proxy.beat.Quiet, proxy.beat.Strays
			shown.FloatingAddresses, shown.FloatingStandby = proxy.beat.FloatingAddresses, proxy.beat.FloatingStandby
		} else {
			shown.FloatingStandby, shown.Ended = withoutProxy(&proxy.beat), proxy.port.hasRefused
		}
		if shown.Version.Generation == current.Generation && shown.Version.Number < current.Number {
			shown.Lag = current.Number - shown.Version.Number
		}
		list = append(list, shown)
	}
	slices.SortFunc(list, func(a, b api.Proxy) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return list
}

// IsPartial reports whether List leaves out a proxy that may be up.
func (f *Fleet) IsPartial(now time.Time) bool {
	for _, proxy := range f.expected(now) {
		if proxy.inherited && proxy.status(now) != api.ProxyDown {
			return true
		}
	}
	return false
}

// withoutProxy lists the floating addresses of a proxy that is down. It has none of them any more.
func withoutProxy(beat *api.ProxyBeat) (standby []api.StandbyAddress) {
	for _, address := range beat.FloatingAddresses {
		standby = append(standby, api.StandbyAddress{Address: address})
	}
	for _, other := range beat.FloatingStandby {
		standby = append(standby, api.StandbyAddress{Address: other.Address})
	}
	return standby
}

// expected iterates over the proxies that run or should run. It skips a proxy that is down if it stopped on purpose, or if
// another proxy has had its address since: that is a restart with another ID.
func (f *Fleet) expected(now time.Time) iter.Seq2[api.ProxyID, *proxyRecord] {
	latest := f.latestByAddress()
	return func(yield func(api.ProxyID, *proxyRecord) bool) {
		for id, proxy := range f.proxies {
			isOver := proxy.beat.Leaving || latest[proxy.beat.Address] != id
			if isOver && proxy.status(now) == api.ProxyDown {
				continue
			}
			if !yield(id, proxy) {
				return
			}
		}
	}
}

// latestByAddress returns the proxy that has sent the last heartbeat for each address. The ID decides among inherited proxies, whose
// times are equal.
func (f *Fleet) latestByAddress() map[string]api.ProxyID {
	latest := make(map[string]api.ProxyID)
	for id, proxy := range f.proxies {
		other, isTaken := latest[proxy.beat.Address]
		if !isTaken || cmp.Or(proxy.lastBeat.Compare(f.proxies[other].lastBeat), cmp.Compare(id, other)) > 0 {
			latest[proxy.beat.Address] = id
		}
	}
	return latest
}

func (p *proxyRecord) status(now time.Time) string {
	switch {
	case now.Sub(p.lastBeat) > api.ProxyDownAfter:
		return api.ProxyDown
	case p.beat.Leaving:
		return api.ProxyDraining
	default:
		return api.ProxyUp
	}
}
