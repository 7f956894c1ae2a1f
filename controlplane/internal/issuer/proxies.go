package issuer

import (
	"time"

	"github.com/stead-io/stead/api"
)

// ProxiesLacking returns the proxies without a revision of the table of hosts. The roster has those that have not sent a beat to this
// leader yet.
func ProxiesLacking(revision api.Version, roster *api.Roster, proxies []api.Proxy) (late, down []string) {
	return ProxiesWithout(func(proxy api.Proxy) bool {
		return proxy.Domains.Revision.Generation == revision.Generation && proxy.Domains.Revision.Number >= revision.Number
	}, roster, proxies)
}

// ProxiesWithout is ProxiesLacking for anything that Stead's own proxies confirm in their beats.
func ProxiesWithout(hasIt func(api.Proxy) bool, roster *api.Roster, proxies []api.Proxy) (late, down []string) {
	if roster == nil {
		return []string{"all"}, nil
	}
	heard := make(map[api.ProxyID]bool)
	for _, proxy := range proxies {
		heard[proxy.ID] = true
		switch has := proxy.Domains; {
		case has == nil && proxy.Status != api.ProxyDown: // no proxy of Stead, so it routes no host
		case has != nil && hasIt(proxy):
		case time.Duration(proxy.LastBeat) > ProxySilenceMax:
			down = append(down, string(proxy.ID))
		default:
			late = append(late, string(proxy.ID))
		}
	}
	for _, proxy := range roster.Proxies {
		if !heard[proxy.ID] && proxy.Status != api.ProxyDown {
			late = append(late, string(proxy.ID))
		}
	}
	return late, down
}
