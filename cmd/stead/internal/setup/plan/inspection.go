package plan

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/build"
)

// skewMax is how far clocks may differ. It is well below the time by which certificates are dated back.
const skewMax = time.Minute

// bubblewrapMin is the first version with all options that a sandbox needs.
const bubblewrapMin = "0.8"

// withoutSandbox is the remedy for a machine that cannot have sandboxes.
const withoutSandbox = "set sandbox = false, own-network = false and confine = true, which is weaker"

// appArmorCommands let bubblewrap make user namespaces on Ubuntu 24.04 and later. From 26.04 on, they replace a profile of the same name.
const appArmorCommands = `  apt-get install --yes bubblewrap
  find /etc/apparmor.d/ -maxdepth 1 -name bwrap-userns-restrict -exec ln -sf {} /etc/apparmor.d/disable/ \;
  echo 'abi <abi/4.0>, profile bwrap /usr/bin/bwrap flags=(unconfined) { userns, }' >/etc/apparmor.d/bwrap
  apparmor_parser --replace /etc/apparmor.d/bwrap`

// inspection collects the reasons why one machine cannot run its processes.
type inspection struct {
	in       *Input
	plan     *Plan // gets notes
	machine  spec.Machine
	facts    *Facts
	problems []error
}

// inspect returns all of these reasons, for all machines and their services.
func (p *planner) inspect() error {
	var problems []error
	for _, m := range p.in.Machines {
		i := inspection{in: p.in, plan: p.plan, machine: m, facts: p.in.Facts[m.Name]}
		i.checkSystem()
		i.checkPorts()
		problems = append(problems, i.problems...)
		each(p.services, func(service *planner) {
			if service.in.runsOn(m.Name) {
				i.in, i.problems = service.in, nil
				i.checkNode(p.in.isShared(m))
				problems = append(problems, service.in.blame(errors.Join(i.problems...)))
			}
		})
	}
	return errors.Join(problems...)
}

// isShared reports whether a machine runs the nodes of several services.
func (l *Layout) isShared(m spec.Machine) bool {
	return len(slices.DeleteFunc(l.WithAdded(), func(service *Layout) bool { return !service.runsOn(m.Name) })) > 1
}

func (i *inspection) checkNode(isShared bool) {
	node, confines := i.in.Sections[spec.Node], i.in.resolve(i.machine).confines
	if node.IsOn("sandbox") {
		i.checkSandbox()
	}
	i.check(!i.facts.canConfine() && confines, "lacks Linux 6.12 with Landlock, which allow-port, more-ports and confine need: to do without, set confine = false")
	i.checkVariables()
	if !node.IsOn("per-key") {
		return
	}
	if !confines {
		i.check(i.in.lacksIsolation(), "cannot isolate the programs of keys: allow a sandbox with its own network, "+
			"or on Linux 6.12 set confine = true, which is weaker; if all tenants may read and change each other's data, set no-isolation = true")
		i.noteOpenPorts()
	}
	isKnown := i.in.Cluster != nil || !i.in.WasFounded
	hasOwnNetworks := node.IsOn("own-network") || i.in.isolatesByDefault() && !confines
	i.check(isShared && isKnown && !hasOwnNetworks, "has other services, which could connect to the programs of keys in %s: "+
		"set own-network = true there, or keep the services apart with the setting machines", i.in.Title())
}

func (i *inspection) check(isWrong bool, format string, args ...any) {
	if isWrong {
		i.problems = append(i.problems, fmt.Errorf(i.machine.Name+" "+format, args...))
	}
}

func (i *inspection) checkSystem() {
	m, f := i.machine, i.facts
	i.check(!f.has("has", "systemd"), "does not run systemd")
	i.check(i.in.Packages[m.Name].IsDeb && !f.has("has", "apt-get"), "cannot install a .deb: name a binary as the package")
	i.check(i.in.Package == "" && compareVersions(strings.TrimPrefix(f.get("version"), "stead "), build.Version) > 0,
		"has a later stead than this computer: upgrade yours, or name a package to go back")
	i.check(f.skew > skewMax, "has a clock that is %v from this computer's", f.skew.Round(time.Second))
	i.check(f.get("missing") != "", "lacks %s: correct it in stead.toml, or install it for all users, outside /home, /root and /tmp, in PATH or with an absolute path", f.get("missing"))
	i.check(f.get("unreachable") != "", "cannot reach %s: check the addresses in %s, and the firewalls", f.get("unreachable"), spec.FileName)
	i.check(m.HasPrivateAddress() && f.get("address") != "" && !f.has("address", m.Address), "does not have the address %s, but %s", m.Address, f.get("address"))
}

func (i *inspection) checkSandbox() {
	f := i.facts
	isForbidden := !f.has("has", "namespaces") && f.has("has", "apparmor")
	i.check(isForbidden, "has AppArmor, which forbids sandboxes; to allow them, run there as root:\n%s", appArmorCommands)
	i.check(!f.kernelIs("5.14") || !f.has("has", "namespaces") && !isForbidden, "lacks Linux 5.14 or user namespaces: to do without, %s", withoutSandbox)
	i.check(!f.has("has", "bwrap") && !f.has("has", "apt-get"), "lacks bubblewrap: install it, or %s", withoutSandbox)
	version := f.get("bubblewrap")
	i.check(version != "" && compareVersions(version, bubblewrapMin) < 0,
		"has only bubblewrap %s, which is too old: install %s or later, or %s", version, bubblewrapMin, withoutSandbox)
	forbidsImages := f.has("has", "namespaces") && f.has("has", "apparmor") && f.has("denies", "capabilities")
	i.check(forbidsImages && len(i.in.Sections[spec.Image]) > 0, "has AppArmor, which forbids images; to allow them, run there as root:\n%s", appArmorCommands)
}

func (i *inspection) checkVariables() {
	path := i.in.Path(VariablesPath)
	had := i.facts.digests[path]
	i.check(i.in.Variables == "" && had != "" && had != Digest(nil),
		"has variables in %s: copy it to %s, or write only a comment there", path, i.in.VariablesFile())
	if _, withheld := i.in.UnlistedVariables(); len(withheld) > 0 {
		i.plan.note("programs get these variables only if the setting env lists them: %s", strings.Join(withheld, ", "))
	}
}

func (i *inspection) checkPorts() {
	m, f := i.machine, i.facts
	if !m.HasPrivateAddress() {
		i.plan.note("without private IP addresses, the inner ports are open on all interfaces, guarded by TLS")
	}
	checkFree := func(addresses []string, advice string) {
		for _, address := range addresses {
			host, port, _ := net.SplitHostPort(address)
			isTaken := f.has("port", port) || f.has("loopback-port", port) && host != m.Address
			i.check(isTaken, "has another program on port %s; %s can name other ports", port, advice)
		}
	}
	checkFree(i.addresses(), "below [proxy] and [node], listen or admin-listen")
	for _, service := range i.in.Layouts {
		if service.runsOn(m.Name) {
			checkFree(service.nodeAddresses(m), "below "+service.Title()+", port")
		}
	}
	lacksFilter := i.in.filterRulesOn(m) != "" && !f.has("has", "nft") && !f.has("has", "apt-get")
	i.check(lacksFilter, "lacks the program nft, which keeps services from each other's ports: install nftables")
}

// addresses returns those on which the machine's processes listen, except the nodes of added services.
func (i *inspection) addresses() []string {
	m := i.machine
	addresses := []string{listen(m, i.in.adminPort(spec.Proxy))}
	if i.in.runsOn(m.Name) {
		addresses = append(addresses, i.in.nodeAddresses(m)...)
	}
	if spec.Includes(i.plan.Members, m.Name) {
		addresses = append(addresses, listen(m, PortControl), listen(m, portRaft))
	}
	for _, listener := range i.in.listeners() {
		addresses = append(addresses, listener.Get())
	}
	return addresses
}

// isolatesByDefault reports whether the sidecars will complete the isolation that their settings name.
func (in *Input) isolatesByDefault() bool {
	isNew := !in.WasFounded || in.Rebuilds
	return (isNew || in.Cluster != nil && in.Cluster.NodeList.IsolatesPrograms()) && !in.Sections[spec.Node].IsOn("no-isolation")
}

// lacksIsolation reports whether a sidecar that does not confine its programs would refuse to start.
func (in *Input) lacksIsolation() bool {
	node := in.Sections[spec.Node]
	return in.isolatesByDefault() && (!node.IsOn("sandbox") || node.Get("own-network") == "false")
}

// noteOpenPorts is for a machine of an earlier cluster that does not confine its programs.
func (i *inspection) noteOpenPorts() {
	node := i.in.Sections[spec.Node]
	hasOnlyImage := len(i.in.Command) == 0 && len(i.in.Sections[spec.Image]) > 0 // which has a network of its own
	isChosen := node.Has("confine") || node.IsOn("own-network") || node.IsOn("no-isolation")
	if !i.in.isolatesByDefault() && !isChosen && !hasOnlyImage {
		i.plan.note("the programs on %s can connect to each other; to end that, set own-network = true", i.machine.Name)
	}
}
