package plan

import (
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// setRoutes gives the services the routes of the file. A route that moves leaves its service first, because two cannot have it. The first
// service comes last: until it has routes, it gets the requests that match none.
func (p *planner) setRoutes() {
	owners := map[string]*planner{}
	for _, service := range p.services {
		routes, _ := service.in.Routes()
		for _, route := range routes {
			owners[route] = service
		}
	}
	ordered := append(slices.Clone(p.services[1:]), p)
	each(ordered, func(service *planner) {
		isTaken := func(route string) bool { return owners[route] != nil && owners[route] != service }
		service.changeRoutes(slices.DeleteFunc(slices.Clone(service.in.Cluster.Routes), isTaken))
	})
	each(ordered, func(service *planner) {
		if routes, areNamed := service.in.Routes(); areNamed {
			service.changeRoutes(routes)
		} else if kept := service.in.Cluster.Routes; len(kept) > 0 {
			p.plan.note("routes stays %s: %s does not name it; to end that, write routes = []", strings.Join(kept, ","), spec.FileName)
		}
	})
}

func (p *planner) changeRoutes(routes []string) {
	if !slices.Equal(routes, p.in.Cluster.Routes) {
		p.settings.set("routes=" + strings.Join(routes, ","))
		p.in.Cluster.Routes = routes
	}
}
