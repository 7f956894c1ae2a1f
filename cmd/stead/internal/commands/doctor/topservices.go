package doctor

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
)

// serviceTraffic is what stead top shows of a service. With -o json, the command prints that of the first service.
type serviceTraffic struct {
	api.Traffic
	// Service is left out if the command shows only one service.
	Service string `json:"service,omitempty"`
	// Added has the other services.
	Added []serviceTraffic `json:"added,omitempty"`

	programs [][]string
}

// all returns each service.
func (t *serviceTraffic) all() []serviceTraffic { return append([]serviceTraffic{*t}, t.Added...) }

// qualify returns the name of a node or slot, which begins with its service if there are several.
func (t *serviceTraffic) qualify(name string) string {
	if t.Service == "" {
		return name
	}
	return t.Service + "/" + name
}

// trafficReader reads the traffic of the service that the user has chosen, or else of all services.
type trafficReader struct {
	session *connection.Session
	window  time.Duration
	added   map[string]*connection.Session // they keep their connections between two updates
}

func (r *trafficReader) read() (serviceTraffic, error) {
	first, err := r.readOne(r.session)
	if err != nil || r.session.Service != "" {
		return first, err
	}
	cluster, err := r.session.Client.Cluster(r.session.Context())
	if err != nil || len(cluster.Services) < 2 {
		return first, err
	}
	names := cluster.Services[1:]
	if err := r.connect(names); err != nil {
		return first, err
	}
	first.Service, first.Added = cluster.Services[0], make([]serviceTraffic, len(names))
	err = forEachService(names, func(i int, name string) (err error) {
		first.Added[i], err = r.readOne(r.added[name])
		first.Added[i].Service = name
		if api.CodeOf(err) == api.CodeServiceUnknown { // it was just removed
			return nil
		}
		return err
	})
	return first, err
}

func (r *trafficReader) readOne(s *connection.Session) (serviceTraffic, error) {
	traffic, err := s.Client.Traffic(s.Context(), r.window)
	if err != nil || s.Out.JSON {
		return serviceTraffic{Traffic: traffic}, err
	}
	return serviceTraffic{Traffic: traffic, programs: programRows(s)}, nil
}

// connect opens a session for each of some services, and closes those of all others.
func (r *trafficReader) connect(names []string) error {
	for name, s := range r.added {
		if !slices.Contains(names, name) {
			s.Client.Close()
			delete(r.added, name)
		}
	}
	for _, name := range names {
		if r.added[name] != nil {
			continue
		}
		s, err := r.session.ForService(name)
		if err != nil {
			return err
		}
		r.added[name] = s
	}
	return nil
}

func (r *trafficReader) close() { _ = r.connect(nil) } // it opens nothing

// topSections are the rows of all services.
type topSections struct {
	total                    api.TrafficRates
	services, nodes, proxies []topEntry
	programs                 [][]string
	slots                    []topSlot // the busiest first
}

type topSlot struct {
	rate float64
	row  []string
}

func sectionsOf(traffic *serviceTraffic) (s topSections) {
	for _, service := range traffic.all() {
		s.total = sumRates(s.total, service.TrafficRates)
		if service.Service != "" {
			s.services = append(s.services, topEntry{service.Service, service.TrafficRates, "", ""})
		}
		for _, node := range service.Nodes {
			s.nodes = append(s.nodes, topEntry{service.qualify(string(node.ID)), node.TrafficRates, node.Failing, node.Slow})
		}
		for _, proxy := range service.Proxies {
			s.addProxy(proxy)
		}
		for _, row := range service.programs {
			s.programs = append(s.programs, append([]string{service.qualify(row[0])}, row[1:]...))
		}
		for _, slot := range service.Slots {
			row := []string{service.qualify(strconv.Itoa(int(slot.Slot))), formatRate(slot.Rate), string(slot.Node), keysOfSlot(&service.Traffic, slot.Slot)}
			s.slots = append(s.slots, topSlot{slot.Rate, row})
		}
	}
	slices.SortStableFunc(s.slots, func(a, b topSlot) int { return cmp.Compare(b.rate, a.rate) })
	return s
}

func (s *topSections) addProxy(proxy api.ProxyTraffic) {
	i := slices.IndexFunc(s.proxies, func(entry topEntry) bool { return entry.id == string(proxy.ID) })
	if i < 0 {
		s.proxies = append(s.proxies, topEntry{string(proxy.ID), proxy.TrafficRates, "", proxy.Slow})
		return
	}
	s.proxies[i].rates, s.proxies[i].slow = sumRates(s.proxies[i].rates, proxy.TrafficRates), cmp.Or(s.proxies[i].slow, proxy.Slow)
}

// sumRates has no latency if both parts have one, because percentiles cannot be added.
func sumRates(a, b api.TrafficRates) api.TrafficRates {
	sum := api.TrafficRates{Rate: a.Rate + b.Rate, Errors: a.Errors + b.Errors, NodeErrors: a.NodeErrors + b.NodeErrors}
	switch {
	case a.Rate == 0:
		sum.P50, sum.P99 = b.P50, b.P99
	case b.Rate == 0:
		sum.P50, sum.P99 = a.P50, a.P99
	}
	return sum
}
