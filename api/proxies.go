package api

import (
	"slices"
	"time"
)

// ProxyBeat is the body of POST /v1/proxies/{id}/beat. Unknown fields are ignored.
type ProxyBeat struct {
	Address string  `json:"address"`           // host:port for clients
	Admin   string  `json:"admin,omitempty"`   // host:port of the admin port
	Version Version `json:"version"`           // of the ring that the proxy uses
	Nack    string  `json:"nack,omitempty"`    // why it rejected a newer ring
	Leaving bool    `json:"leaving,omitempty"` // it is stopping, so DNS must no longer return it
	// FloatingAddresses are those that the proxy has now.
	FloatingAddresses []string `json:"floating_addresses,omitempty"`
	// FloatingStandby are its other floating addresses.
	FloatingStandby []StandbyAddress `json:"floating_standby,omitempty"`
	// Troubles lists nodes with errors in about the last ten seconds, the most errors first, at most NodeErrorsMax.
	Troubles []NodeErrors `json:"troubles,omitempty"`
	// Checks is missing unless the last responses have asked for checks.
	Checks *LinkChecks `json:"checks,omitempty"`
	// InFlight has the number of requests at each node that is draining or down in the proxy's ring, in mode none. Of more than LinksMax
	// such nodes, it leaves out those without requests first.
	InFlight map[NodeID]int64 `json:"in_flight,omitempty"`
	// Quiet has the time since the proxy last had a request or stream at each node of InFlight, or since it started. Only a service
	// with sessions has it, and there InFlight also counts tunnels.
	Quiet map[NodeID]Duration `json:"quiet,omitempty"`
	// Strays is missing unless the service's own ids reach other nodes than those that issued them.
	Strays *StraySessions `json:"strays,omitempty"`
	// Traffic is in one beat every TrafficInterval.
	Traffic *TrafficReport `json:"traffic,omitempty"`
	// Domains says which listed hosts the proxy routes by.
	Domains *ProxyDomains `json:"domains,omitempty"`
	// Scheme is https if clients can use TLS, to the proxy or to a trusted one in front of it, and otherwise http.
	Scheme string `json:"scheme,omitempty"`
	// Entrance is the host:port at which clients use that scheme. It is missing if they come through a load balancer.
	Entrance string `json:"entrance,omitempty"`
	// CertifiedNames are the DNS names in the proxy's own certificate for clients, at most 100.
	CertifiedNames []string `json:"certified_names,omitempty"`
	// Certificate is missing without TLS.
	Certificate CertificateValidity `json:"certificate,omitzero"`
	// Challenge is as in the beat of a node.
	Challenge *uint64 `json:"challenge,omitempty"`
	// Level is the highest cluster level that the process supports. Stead's own processes must name it.
	Level int `json:"level,omitempty"`
	// Routes is the ServiceList.Digest of the list that the proxy routes by.
	Routes string `json:"routes,omitempty"`
	// Services has the reports about the added services, by name. The other fields are about the proxy, and about the first service.
	Services map[string]ServiceBeat `json:"services,omitempty"`
}

// ServiceBeat is what a proxy reports about one added service. The fields are as in [ProxyBeat].
type ServiceBeat struct {
	Cluster  ClusterID           `json:"cluster"` // the service's id; the leader ignores a report with another one
	Version  Version             `json:"version"`
	Nack     string              `json:"nack,omitempty"`
	Troubles []NodeErrors        `json:"troubles,omitempty"`
	Checks   *LinkChecks         `json:"checks,omitempty"`
	InFlight map[NodeID]int64    `json:"in_flight,omitempty"`
	Quiet    map[NodeID]Duration `json:"quiet,omitempty"`
	Strays   *StraySessions      `json:"strays,omitempty"`
	Traffic  *TrafficReport      `json:"traffic,omitempty"`
	Domains  *ProxyDomains       `json:"domains,omitempty"`
}

// With returns the beat as the leader of an added service takes it.
func (b ProxyBeat) With(of ServiceBeat) ProxyBeat {
	b.Version, b.Nack, b.Troubles, b.Checks = of.Version, of.Nack, of.Troubles, of.Checks
	b.InFlight, b.Traffic, b.Domains, b.Services = of.InFlight, of.Traffic, of.Domains, nil
	b.Quiet, b.Strays = of.Quiet, of.Strays
	return b
}

// ServiceOrders is the response to a [ServiceBeat]. The fields are as in [ProxyBeatResponse].
type ServiceOrders struct {
	Version Version     `json:"version"`
	Domains Version     `json:"domains,omitzero"`
	Check   *CheckOrder `json:"check,omitempty"`
}

// CertifiedNamesMax is the maximum length of ProxyBeat.CertifiedNames.
const CertifiedNamesMax = 100

// CertificateValidity says how long a process can use its certificate of the cluster's CA.
type CertificateValidity struct {
	Begins  time.Time `json:"begins"`  // when it became valid
	Ends    time.Time `json:"ends"`    // when it or one of its chain expires
	Overdue time.Time `json:"overdue"` // after three quarters of its life, or 30 days before a CA of its chain expires
}

// StandbyAddress is a floating address that a proxy is configured with and does not have.
type StandbyAddress struct {
	Address string `json:"address"`
	Fault   string `json:"fault,omitempty"` // why the proxy could not take it
}

// NodeErrorsMax is the maximum length of ProxyBeat.Troubles.
const NodeErrorsMax = 16

// NodeErrors counts the recent errors of a proxy with a node. The control plane only has the node checked: a slow service causes errors too.
type NodeErrors struct {
	Node     NodeID `json:"node"`
	Connects uint64 `json:"connects,omitempty"` // failed attempts to connect
	Timeouts uint64 `json:"timeouts,omitempty"` // requests whose response did not begin in time
	Breaks   uint64 `json:"breaks,omitempty"`   // connections that ended before a response, or with an invalid one
	Refused  bool   `json:"refused,omitempty"`  // it has refused a connection in the last second
	GivenUp  bool   `json:"given_up,omitempty"` // the circuit breaker is open: one request at a time is tried, the others fail at once
}

// Total returns the number of errors.
func (t NodeErrors) Total() uint64 { return t.Connects + t.Timeouts + t.Breaks }

// LimitNodeErrors returns the first NodeErrorsMax elements, without those that have an invalid node id or no errors. It
// modifies sent.
func LimitNodeErrors(sent []NodeErrors) []NodeErrors {
	return slices.DeleteFunc(sent[:min(len(sent), NodeErrorsMax)], func(e NodeErrors) bool {
		return e.Node.Validate() != nil || !e.GivenUp && e.Total() == 0
	})
}

// ProxyBeatResponse is the response to a proxy's beat.
type ProxyBeatResponse struct {
	Version Version `json:"version"`          // of the ring
	Domains Version `json:"domains,omitzero"` // revision of the table of hosts
	// Check is missing in a healthy cluster.
	Check *CheckOrder `json:"check,omitempty"`
	// CutOff is as in [Proxy]. The proxy is not ready while responses say so.
	CutOff string `json:"cut_off,omitempty"`
	// KeepsFloating says that a proxy that is cut off keeps its floating addresses, because no other proxy could take them.
	KeepsFloating bool `json:"keeps_floating,omitempty"`
	// Challenge is for the next beat, which the proxy should send at once. It is there only while the proxy is down.
	Challenge uint64 `json:"challenge,omitempty"`
	// Routes is the leader's ServiceList.Digest. A proxy with another one reads the list again.
	Routes string `json:"routes,omitempty"`
	// Services has the orders for the added services whose reports the leader has taken, by name.
	Services map[string]ServiceOrders `json:"services,omitempty"`
}

// Proxy describes a proxy. Only the leader has this information; a new leader gets it with the next beats.
type Proxy struct {
	ID       ProxyID  `json:"id"`
	Address  string   `json:"address"`
	Admin    string   `json:"admin,omitempty"`
	Version  Version  `json:"version"` // of the ring that it uses; 0-0 if it has sent no beat to this leader
	Nack     string   `json:"nack,omitempty"`
	Status   string   `json:"status"`    // ProxyUp, ProxyDown or ProxyDraining
	LastBeat Duration `json:"last_beat"` // time since the last beat; at least that if it has sent none to this leader
	// CutOff says why the proxy counts as cut off: it cannot connect to most of the nodes that other proxies reach. It is then left out
	// of DNS, until a while after the repair.
	CutOff string `json:"cut_off,omitempty"`
	// Ended says that the proxy is down, and that its address has refused the leader's last connection.
	Ended bool `json:"ended,omitempty"`
	// Lag is the number of ring versions between the proxy's and the leader's.
	Lag uint64 `json:"lag"`
	// FloatingAddresses are those that it had at its last beat; empty if the proxy is down.
	FloatingAddresses []string `json:"floating_addresses,omitempty"`
	// FloatingStandby are its other floating addresses; all of them if the proxy is down.
	FloatingStandby []StandbyAddress `json:"floating_standby,omitempty"`
	// Domains is from its last beat.
	Domains *ProxyDomains `json:"domains,omitempty"`
	// Routes is from its last beat.
	Routes string `json:"routes,omitempty"`
	// Scheme is from its last beat.
	Scheme string `json:"scheme,omitempty"`
	// Entrance is from its last beat.
	Entrance string `json:"entrance,omitempty"`
	// CertifiedNames are from its last beat.
	CertifiedNames []string `json:"certified_names,omitempty"`
	// Certificate is from its last beat.
	Certificate CertificateValidity `json:"certificate,omitzero"`
	// InFlight is from its last beat: the number of its requests at each node that is draining or down in its ring, in mode none.
	InFlight map[NodeID]int64 `json:"in_flight,omitempty"`
	// Quiet is from its last beat: for how long it has not used each of those nodes, in a service with sessions.
	Quiet map[NodeID]Duration `json:"quiet,omitempty"`
	// Strays is from its last beat.
	Strays *StraySessions `json:"strays,omitempty"`
	// Troubles is from its last beat; empty if the proxy is down.
	Troubles []NodeErrors `json:"troubles,omitempty"`
}

// ProxyList is the response to GET /v1/proxies.
type ProxyList struct {
	Proxies []Proxy   `json:"proxies"`
	Version Version   `json:"version"`
	Time    time.Time `json:"time"`
	// IsPartial says that the leader is new, and that proxies are missing whose first beat it still expects.
	IsPartial bool `json:"partial,omitempty"`
}

// Intervals between beats, and the time without beats after which a proxy is down. For nodes that is their TTL.
const (
	NodeBeatInterval  = 250 * time.Millisecond
	ProxyBeatInterval = 250 * time.Millisecond
	ProxyDownAfter    = 750 * time.Millisecond
)
