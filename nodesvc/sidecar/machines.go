package sidecar

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network/reach"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// webPorts are open on the machines of proxies. A proxy reports only one port for clients, but may have one for HTTP and one for HTTPS.
var webPorts = []uint16{80, 443}

// machineFinder finds the addresses of the cluster's machines, from the members, the ring and the proxies. Programs with a network of their
// own must not reach them. It keeps what it has learned while the control plane or a name server does not respond.
type machineFinder struct {
	node *node.Node

	proxies []api.Proxy
	byHost  map[string][]netip.Addr
}

// list returns the machines. It is not safe for concurrent use.
func (m *machineFinder) list(ctx context.Context) (machines reach.Machines) {
	former := m.byHost
	m.byHost = make(map[string][]netip.Addr)
	add := func(address string) []netip.Addr {
		host := hostOf(address)
		if _, isKnown := m.byHost[host]; !isKnown && host != "" {
			found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", host)
			if err != nil {
				found = former[host]
			}
			for i := range found {
				found[i] = found[i].Unmap()
			}
			m.byHost[host], machines.Addresses = found, append(machines.Addresses, found...)
		}
		return m.byHost[host]
	}
	for _, member := range m.node.Members() {
		add(member)
	}
	if view := m.node.View(); view != nil {
		for _, node := range view.Table.Nodes {
			add(node.Address)
		}
	}
	if proxies, err := m.node.Cluster.Proxies(ctx); err == nil {
		m.proxies = proxies
	}
	for _, proxy := range m.proxies {
		add(proxy.Admin)
		for _, address := range append([]string{proxy.Address}, proxy.FloatingAddresses...) {
			machines.Entrances = append(machines.Entrances, entrances(add(address), proxy.Address)...)
		}
	}
	return machines
}

// entrances returns where a proxy serves clients on some of its addresses. reported is its api.Proxy.Address.
func entrances(addresses []netip.Addr, reported string) (all []netip.AddrPort) {
	_, portText, _ := net.SplitHostPort(reported)
	own, _ := strconv.ParseUint(portText, 10, 16)
	for _, address := range addresses {
		for _, port := range append(slices.Clone(webPorts), uint16(own)) {
			all = append(all, netip.AddrPortFrom(address, port))
		}
	}
	return all
}

// hostOf returns the host of a URL, of host:port, or of an address with the length of its prefix.
func hostOf(address string) string {
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	parsed, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return parsed.Hostname()
}
