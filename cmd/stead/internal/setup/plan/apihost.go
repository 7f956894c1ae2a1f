package plan

import (
	"slices"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/domains"
)

// APIHostSetting is below [proxy], but is no flag of the proxies: the cluster's table of hosts has it.
const APIHostSetting = "api-host"

// setAPIHost makes the host of the file the only one that leads to the control API. It follows the update of the proxies, which must confirm it.
func (c *clusterSettings) setAPIHost() {
	proxy := c.in.Sections[spec.Proxy]
	wanted, _ := domains.ParseHost(proxy.Get(APIHostSetting)) // Check has refused an invalid one, unless it is empty
	if wanted != "" && !slices.Contains(c.in.Cluster.APIHosts, wanted) {
		c.quorum.order("lead "+wanted+" to the control API", c.quorum.ask("stead", "domains", "add", wanted, "--api"))
	}
	for _, host := range c.in.Cluster.APIHosts {
		switch {
		case host == wanted:
		case proxy.Has(APIHostSetting):
			c.plan.Removes = true
			c.quorum.order("remove the host "+host, c.quorum.ask("stead", "domains", "remove", host))
		default:
			c.plan.note(`%s still leads to the control API: to end that, write %s = "" below [proxy]`, host, APIHostSetting)
		}
	}
}
