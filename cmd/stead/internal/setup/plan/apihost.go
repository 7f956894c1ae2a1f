package plan

import (
	"slices"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/domains"
)

// APIHostSetting is below [proxy], but is no flag of the proxies: the cluster's table of hosts has it.
const APIHostSetting = "api-host"

// setAPIHost makes the host of the file the only one that leads to the control API. It follows the update of the proxies, which must confirm it.
func (p *planner) setAPIHost() {
	proxy := p.Sections[spec.Proxy]
	wanted, _ := domains.ParseHost(proxy.Get(APIHostSetting)) // Check has refused an invalid one, unless it is empty
	if wanted != "" && !slices.Contains(p.Cluster.APIHosts, wanted) {
		p.order("lead "+wanted+" to the control API", p.ask("stead", "domains", "add", wanted, "--api"))
	}
	for _, host := range p.Cluster.APIHosts {
		switch {
		case host == wanted:
		case proxy.Has(APIHostSetting):
			p.Removes = true
			p.order("remove the host "+host, p.ask("stead", "domains", "remove", host))
		default:
			p.note(`%s still leads to the control API: to end that, write %s = "" below [proxy]`, host, APIHostSetting)
		}
	}
}
