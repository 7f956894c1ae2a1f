package plan

import (
	"net"
	"net/netip"
	"slices"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// listTrials has each machine save a snapshot, and try a key on each of its own nodes through its own proxy.
func (p *planner) listTrials() {
	for _, m := range p.in.Machines {
		p.plan.Trials = append(p.plan.Trials, p.plan.step(m, "save a snapshot", Ask(p.plan.Members, "stead", "setup", "snapshot")))
		each(p.services, func(service *planner) {
			if service.in.runsOn(m.Name) {
				trial := p.plan.step(m, "try a scratch key", Choose(service.in.Name)+Ask(p.plan.Members, p.in.scratchWords("try", m)...))
				trial.Warns = true
				p.plan.Trials = append(p.plan.Trials, trial)
			}
		})
	}
}

// planSurvey has a machine that serves find the programs that work. Each node that starts must then pass a trial of these.
func (p *planner) planSurvey(serving []spec.Machine) {
	serving = filter(serving, func(name string) bool { return p.in.Facts[name].has("active", proxyUnit) })
	if !p.in.Sections[spec.Node].IsOn("per-key") || len(serving) == 0 || p.in.Rebuilds || p.in.Recovers {
		return
	}
	m, cluster := serving[0], p.installer.in // which has the proxies' settings
	p.survey = new(p.plan.step(m, "see which programs work", p.quorum.ask(cluster.scratchWords("working", m)...)))
	p.survey.Warns = true
}

// scratchWords returns a command that sends requests to a machine's own proxy.
func (l *Layout) scratchWords(command string, m spec.Machine) []string {
	words := []string{"stead", "setup", command, m.Name}
	for _, listener := range l.listeners() {
		host, port, err := net.SplitHostPort(listener.Get())
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host = "127.0.0.1"
		}
		if err == nil {
			words = append(words, net.JoinHostPort(host, port))
		}
		if l.needsProxyHeader(host) {
			words = append(words, "--proxy-protocol")
		}
	}
	return words
}

// needsProxyHeader reports whether the proxy takes a connection from its own address for a balancer's.
func (l *Layout) needsProxyHeader(host string) bool {
	proxy := l.Sections[spec.Proxy]
	own, _ := netip.ParseAddr(host)
	return proxy.IsOn("proxy-protocol") && slices.ContainsFunc(proxy.Find("trusted-proxies").Values, func(text string) bool {
		trusted, err := netip.ParsePrefix(text)
		return text == host || err == nil && trusted.Contains(own)
	})
}
