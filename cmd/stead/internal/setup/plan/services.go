package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// serviceWish begins the name under which Settings has an added service.
const serviceWish = "service "

// services returns the input of each service, beginning with in itself. They share the facts. An added service has always had the defaults
// of a new cluster, and its Cluster is zero until the members have it.
func (in *Input) services() []*Input {
	services := []*Input{in}
	for _, l := range in.Layouts {
		added := *in
		added.Layout, added.WasFounded, added.ClusterID, added.Cluster = l, false, "", &Cluster{}
		if in.Cluster != nil {
			added.Cluster = cmp.Or(in.Cluster.Added[l.Name], added.Cluster)
		}
		services = append(services, &added)
	}
	return services
}

// isNew reports whether the plan founds the cluster, or adds the service.
func (in *Input) isNew() bool { return in.Cluster == nil || in.Cluster.Settings.State == "" }

// About returns a text with the name of its service, unless that is the first.
func About(service, text string) string {
	switch {
	case service == "":
		return text
	case strings.Contains(text, ": stead ") || strings.Contains(text, "with stead "):
		return fmt.Sprintf("service %s (give commands --service %[1]s): %s", service, text)
	}
	return "service " + service + ": " + text
}

// blame names the service in an error.
func (in *Input) blame(err error) error {
	if err == nil || !in.IsAdded() {
		return err
	}
	return errors.New(About(in.Name, err.Error()))
}

// checkService returns why the cluster's service cannot become as the file says.
func (in *Input) checkService() error {
	switch survivors := in.survivors(); {
	case in.IsAdded() && in.isNew() && len(survivors) > 0 && !in.Rebuilds:
		return spec.Mistake(in.Line, "the cluster has no such service, but %s has data of it: delete the table and apply, which sets that data aside",
			survivors[0].Name)
	case in.IsAdded() && in.isNew():
		return nil
	case in.IsStatic():
		return cmp.Or(in.checkSettings(), in.checkStatic())
	case len(in.NodeMachines()) == 0 && len(in.Cluster.NodeList.Nodes) > 0:
		return fmt.Errorf("the first service has nodes, but %s has services and no [node]: to keep these nodes, write [node], even without settings", spec.FileName)
	}
	return errors.Join(in.checkSettings(), in.checkProcesses())
}

// dropped returns the services that were applied once, and are no longer in the file.
func (in *Input) dropped() (names []string) {
	for name := range maps.Keys(in.Applied) {
		if service, isService := strings.CutPrefix(name, serviceWish); isService {
			names = append(names, service)
		}
	}
	for _, m := range in.Machines {
		names = append(names, in.Facts[m.Name].lines["service"]...)
	}
	isKept := func(name string) bool {
		return api.ValidateAddedName(name) != nil || slices.ContainsFunc(in.Added, func(s *spec.Spec) bool { return s.Name == name })
	}
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), isKept)
}

// checkDropped refuses to go on while such a service exists. It would miss upgrades, and lose replicas with each machine that leaves.
func (in *Input) checkDropped() error {
	for _, name := range in.dropped() {
		if slices.Contains(in.Cluster.Services, name) {
			return fmt.Errorf("%s no longer has [services.%s], but the cluster has that service; nothing was changed\n"+
				"to keep the service, put its table back; to end it, run these commands and apply again, which sets its data aside:\n"+
				"  systemctl stop 'stead-*@%[2]s-MACHINE.service'  # on each machine with a node of it\n"+
				"  stead nodes remove ID --force --service %[2]s  # for each node\n"+
				"  stead services remove %[2]s", spec.FileName, name)
		}
	}
	return nil
}

// retireDropped ends the nodes of services that an operator has removed from the cluster.
func (p *planner) retireDropped() {
	for _, name := range p.in.dropped() {
		for _, m := range filter(p.in.Machines, func(machine string) bool { return p.in.Facts[machine].has("service", name) }) {
			p.plan.Removes = true
			p.plan.add(m, "remove the settings and keys of "+name+"; the data stays in /var/lib/stead/removed-*",
				Call("retire_node", instance(name, m.Name), servicesDir+name))
		}
	}
}

// each runs a function for some services. The steps and notes that it adds are about that service.
func each(services []*planner, do func(*planner)) {
	for _, p := range services {
		outer := p.plan.service
		p.plan.service = p.in.Name
		do(p)
		p.plan.service = outer
	}
}

// convergeAdded gives an added service its nodes and settings.
func (p *planner) convergeAdded() {
	if p.in.IsStatic() {
		p.syncServers()
		p.settings.changeSettings()
		return
	}
	p.certifyNodes()
	p.convergeNodes(func() {})
}

// addService adds a service without routes, so that it gets no request before its nodes serve.
func (p *planner) addService() {
	p.settings.replicas, p.settings.isAuto = p.in.Replicas(api.Settings{})
	title := "add the service " + p.in.Name
	if !p.in.IsStatic() {
		title += ", with nodes at port " + strconv.Itoa(p.in.nodePort())
	}
	p.quorum.order(title, p.quorum.ask(p.in.AddCommand()...))
}

// AddCommand returns the command that adds the service to the cluster.
func (l *Layout) AddCommand() []string {
	words := []string{"stead", "services", "add", l.Name}
	if l.IsStateless() {
		return append(words, "--stateless")
	}
	for _, setting := range with(l.Sections[spec.Control], "state", string(l.State())) {
		words = append(words, "--"+setting.Name+"="+setting.Get())
	}
	return words
}

// needsServices reports whether the file has what only clusters from api.ServicesLevel on can have.
func (l *Layout) needsServices() bool {
	routes, _ := l.Routes()
	return len(l.Added) > 0 || len(routes) > 0 || l.Sections[spec.Control].Has("sessions")
}

// raiseLevel follows the upgrade of all processes. The level would rise by itself only a day later.
func (p *planner) raiseLevel() {
	if !p.in.isNew() && p.in.needsServices() && p.in.Cluster.Cluster.Level < api.ServicesLevel {
		p.plan.RaisesLevel = true
		level := strconv.Itoa(api.ServicesLevel)
		p.quorum.order("raise the level to "+level+", which services and routes need", p.quorum.ask("retry", "stead", "cluster", "set", "level="+level))
	}
}
