package dev

import "strings"

// Summary is what `stead dev -o json` prints. Scripts read it, so fields must not change.
type Summary struct {
	Control []Member `json:"control"`
	Proxies []Proxy  `json:"proxies"`
	Nodes   []Node   `json:"nodes"`
	// IsPerKey says that each key gets a program of its own, so that nodes have no Service.
	IsPerKey bool `json:"per_key,omitempty"`
	// IsSDK says that the nodes are a service on the Go SDK, so that they have no Service.
	IsSDK bool `json:"sdk,omitempty"`
	// Archive is nil if the cluster has none.
	Archive *Archive `json:"archive,omitempty"`
}

// Member is a control-plane member of a summary.
type Member struct {
	ID  string `json:"id"`
	API string `json:"api"` // base URL
	DNS string `json:"dns"` // host:port, UDP and TCP
	PID int    `json:"pid"`
}

// Proxy is a proxy of a summary.
type Proxy struct {
	ID    string `json:"id"`
	URL   string `json:"url"`   // base URL for clients
	Admin string `json:"admin"` // base URL of the admin port
	PID   int    `json:"pid"`
}

// Node is a node of a summary.
type Node struct {
	ID      string `json:"id"`
	Address string `json:"address"` // host:port
	PID     int    `json:"pid"`
	// Service is the server behind the node's sidecar. Key-value nodes have none.
	Service *ServiceProcess `json:"service,omitempty"`
}

// ServiceProcess is a server behind a sidecar.
type ServiceProcess struct {
	Address string `json:"address"`       // host:port
	Data    string `json:"data"`          // directory
	PID     int    `json:"pid,omitempty"` // if it is known
}

// Summary returns the processes of the cluster.
func (c *Cluster) Summary() Summary {
	summary := Summary{Control: []Member{}, Proxies: []Proxy{}, Nodes: []Node{}, IsPerKey: c.config.Service.PerKey != nil, Archive: c.archive}
	summary.IsSDK = c.config.Program != nil
	for _, p := range c.processes {
		switch s := p.spec; s.role {
		case roleControl:
			summary.Control = append(summary.Control, Member{ID: s.id, API: "http://" + s.address, DNS: s.dns, PID: p.pid()})
		case roleProxy:
			summary.Proxies = append(summary.Proxies,
				Proxy{ID: s.id, URL: "http://" + s.address, Admin: "http://" + s.admin, PID: p.pid()})
		case roleNode:
			node := Node{ID: s.id, Address: s.address, PID: p.pid()}
			if s.service != "" {
				node.Service = &ServiceProcess{Address: s.service, Data: s.data, PID: int(p.servicePID.Load())}
			}
			summary.Nodes = append(summary.Nodes, node)
		}
	}
	return summary
}

// Members returns the value of --control.
func (s Summary) Members() string {
	var members []string
	for _, member := range s.Control {
		members = append(members, strings.TrimPrefix(member.API, "http://"))
	}
	return strings.Join(members, ",")
}
