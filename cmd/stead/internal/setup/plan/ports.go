package plan

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// The ports of a service after that of its node.
const (
	offsetAdmin    = 1
	offsetUpstream = 2 // on loopback, of a service that runs once
)

const (
	portsUnit = "stead-ports"
	portsPath = "/etc/stead/ports.nft"
)

// portRules replace the table in one step. docs/systemd/ports.nft explains them.
const (
	portRules = `table inet stead
delete table inet stead
table inet stead {
	chain output {
		type filter hook output priority filter
%s	}
}
`
	portRule = `		oifname "lo" tcp dport %[1]s tcp flags & (syn | ack) == syn meta skgid != { 0, "%[2]s" } reject with tcp reset
		oifname "lo" tcp sport %[1]s tcp flags & (syn | ack) == syn | ack meta skgid != "%[2]s" drop
`
)

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil || port == "0" { // such as a Unix socket
		return ""
	}
	return port
}

// upstream returns the address of a service that runs once, or "".
func (l *Layout) upstream() string {
	node := l.Sections[spec.Node]
	if !l.HasSidecar() || node.IsOn("per-key") {
		return ""
	}
	return cmp.Or(node.Get("upstream"), fmt.Sprint("127.0.0.1:", l.nodePort()+offsetUpstream))
}

// nodeAddresses returns those on which the service listens on a machine, as far as the setup chooses them.
func (l *Layout) nodeAddresses(m spec.Machine) []string {
	if !l.HasSidecar() {
		return []string{listen(m, l.nodePort())}
	}
	return []string{listen(m, l.nodePort()), listen(m, l.adminPort(spec.Node)), fmt.Sprint(":", l.nodePort()+offsetUpstream)}
}

// ports returns all that the service has on a machine.
func (l *Layout) ports(m spec.Machine) (ports []string) {
	addresses := l.nodeAddresses(m)
	for _, name := range []string{"upstream", "state-listen", "health-listen", "public-listen"} {
		addresses = append(addresses, l.Sections[spec.Node].Get(name))
	}
	for _, address := range addresses {
		ports = append(ports, portOf(address))
	}
	return slices.DeleteFunc(ports, func(port string) bool { return port == "" })
}

// CheckPorts refuses a file in which an added service has a port that another service, the members or the proxies have on a machine.
func CheckPorts(s *spec.Spec) error {
	services := bare(s)
	for _, m := range s.Machines {
		owners := map[string]string{strconv.Itoa(PortControl): "the members", strconv.Itoa(portRaft): "the members"}
		owners[strconv.Itoa(services[0].adminPort(spec.Proxy))] = "the proxies"
		for _, listener := range services[0].listeners() {
			owners[portOf(listener.Get())] = "the proxies"
		}
		for _, l := range services {
			if !l.runsOn(m.Name) {
				continue
			}
			for _, port := range l.ports(m) {
				if owner := cmp.Or(owners[port], l.Title()); owner != l.Title() && l.IsAdded() {
					return spec.Mistake(l.Line, "%s and %s both have port %s on %s: give the service that is new another port, as in port = 7510, "+
						"or change the setting that names it", l.Title(), owner, port, m.Name)
				}
				owners[port] = l.Title()
			}
		}
	}
	return nil
}

// filterRules returns the rules that keep other users from the ports behind a machine's sidecars. A cluster with one service has none.
func (l *Layout) filterRules(isThere func(*Layout) bool) (rules string) {
	for _, service := range l.WithAdded() {
		if port := portOf(service.upstream()); port != "" && len(l.Added) > 0 && isThere(service) {
			rules += fmt.Sprintf(portRule, port, service.User())
		}
	}
	return rules
}

func filterFiles(rules string) []File {
	return []File{
		{portsPath, notice + fmt.Sprintf(portRules, rules), restart},
		{"/etc/systemd/system/" + portsUnit + ".service", notice + unitText(portsUnit+".service"), restart},
	}
}

// filterRulesOn includes the services that are yet to leave a machine.
func (in *Input) filterRulesOn(m spec.Machine) string {
	return in.filterRules(func(l *Layout) bool { return l.runsOn(m.Name) || in.Facts[m.Name].has("active", l.nodeUnit(m)) })
}

// filterPorts gives the machines the users of their services, and the rules that name them.
func (i *installer) filterPorts() {
	for _, m := range i.in.Machines {
		for _, service := range i.in.Layouts {
			if service.runsOn(m.Name) {
				i.addUser(m, service)
			}
		}
		f, rules := i.in.Facts[m.Name], i.in.filterRulesOn(m)
		if rules == "" && f.digests[portsPath] == "" {
			continue
		}
		if !f.has("has", "nft") {
			i.plan.add(m, "install nftables", Call("apt_install", "nftables"))
			f.lines["has"] = append(f.lines["has"], "nft")
		}
		i.update(m, process{role: "filter of the services' ports", unit: portsUnit, files: filterFiles(rules), ready: []string{Call("runs", portsUnit)}})
	}
}
