package plan

import (
	"errors"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// serversPath is the input of a script, as session.sh names it. It is the source of the static nodes that stead setup has registered, so it
// must stay. Other nodes of a service are left alone.
const serversPath = "/var/lib/stead-setup/input"

// ServerList returns the static nodes as a file for stead nodes sync.
func ServerList(s *spec.Spec) string {
	return strings.Join(s.Sections[spec.Service].Find("nodes").Values, "\n") + "\n"
}

// SyncCommand returns the command that registers the static nodes in a file. They speak plain HTTP, unless a setting says otherwise.
func (l *Layout) SyncCommand(file string) []string {
	words := []string{"stead", "nodes", "sync", "--file=" + file, "--confirm-loss"}
	for _, setting := range with(l.Sections[spec.Node], "check", "tcp", "plain-http", "true") {
		words = append(words, "--"+setting.Name+"="+setting.Get())
	}
	return words
}

// checkStatic refuses to put servers in the place of nodes that stead setup runs.
func (in *Input) checkStatic() error {
	if len(in.survivors()) > 0 {
		return errors.New("it has run on the machines, and cannot change to static nodes: add a service with another name, and move the routes to it")
	}
	return nil
}

// syncServers registers the file's servers, and then removes those that have left it.
func (p *planner) syncServers() {
	isListed := func(server decide.Server) bool {
		node := p.in.Cluster.node(string(server.ID))
		return node != nil && api.HostPort(node.Address) == api.HostPort(server.Address) && node.GoneSince.IsZero()
	}
	isComplete := !slices.ContainsFunc(p.in.Servers, func(server decide.Server) bool { return !isListed(server) })
	if len(p.in.Servers) > 0 && (!isComplete || p.isTrying(spec.Node)) {
		p.quorum.order("register the static nodes", p.quorum.ask(p.in.SyncCommand(serversPath)...)).Input = []byte(ServerList(p.in.Spec))
	}
	for _, node := range p.in.Cluster.NodeList.Nodes {
		isWanted := slices.ContainsFunc(p.in.Servers, func(server decide.Server) bool { return server.ID == node.ID })
		if isWanted || node.Source() != "file:"+serversPath {
			continue
		}
		var scripts []string
		if len(p.in.Servers) > 0 {
			scripts = append(scripts, p.drainScript(string(node.ID)))
		}
		p.plan.Removes = true
		p.quorum.order("remove the static node "+string(node.ID), append(scripts, p.quorum.ask("stead", "nodes", "remove", string(node.ID)))...)
	}
}

// isTrying reports whether a section of the service has changed since the last apply that has ended well. Routes do not count.
func (p *planner) isTrying(section string) bool {
	for name, setting := range p.plan.Settings {
		if setting.Trying && strings.HasPrefix(name, p.in.Label(section, "")) && name != p.in.Label(spec.Service, "routes") {
			return true
		}
	}
	return false
}
