package api

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Limits and defaults of a health check.
const (
	CheckIntervalDefault = time.Second
	// Limit (discovery): the shortest interval and timeout of a health check.
	CheckIntervalMin     = 100 * time.Millisecond
	CheckFailuresDefault = 3
	CheckFailuresMax     = 100
	// Limit (discovery): the headers of a health check.
	CheckHeadersMax = 16
	CheckTextMax    = 1024    // bytes of a header with its name, and of the name of a gRPC service
	CheckBodyMax    = 1 << 20 // bytes of a response that the leader reads
)

// OnlyLeaderIsCutOff ends Node.FailedCheck if the proxies still reach the node.
const OnlyLeaderIsCutOff = "; it stays up, because only the leader cannot connect to it"

// LacksTLS follows Node.FailedCheck if a server in a cluster with TLS has accepted the connection, but has not completed the handshake.
const LacksTLS = "; the cluster has TLS: give the server a certificate (stead pki issue node), " +
	"or register its address as " + SchemePlain + "HOST:PORT (stead nodes sync --plain-http)"

// Check is a health check, which the control plane's leader sends to a node that has no lease. It has exactly one of HTTP, TCP and GRPC.
//
// A node gets slots only once its check has passed. It is down after Failures in a row, but with on_down reset as soon as its address
// refuses a connection. It stays up while only the leader cannot connect to it. A redirect is a failure. A TCP check sends nothing, even
// in a cluster with TLS. It resets the connection during the handshake, so the server does not see it.
//
// Another node can register the address of a node only if that node is down, or if stead nodes sync has made both from the same source.
// The earlier node then stays down.
type Check struct {
	// HTTP is a path, such as /healthz. The node is healthy if it responds to a GET with 2xx.
	HTTP string `json:"http,omitempty"`
	// TCP says that the node is healthy if its port is open.
	TCP bool `json:"tcp,omitempty"`
	// GRPC says that the node is healthy if its service grpc.health.v1.Health responds with SERVING.
	GRPC bool `json:"grpc,omitempty"`
	// Service is the gRPC service to ask about. Without it, the check asks about the whole server.
	Service string `json:"service,omitempty"`
	// Port is the port to check, if it is not that of the node's address. HTTP/1.1 is spoken there, unless the check is gRPC.
	Port int `json:"port,omitempty"`
	// Headers are sent with an HTTP or gRPC check, such as Host. Only operators can read their values.
	Headers map[string]string `json:"headers,omitempty"`
	// Interval is the time between two checks; 0 means 1s.
	Interval Duration `json:"interval,omitempty"`
	// Timeout is the time limit of each check; 0 means the interval.
	Timeout Duration `json:"timeout,omitempty"`
	// Failures is the number of failures in a row after which the node is down; 0 means 3.
	Failures int `json:"failures,omitempty"`
}

// TimeLimit returns how long one check may take.
func (c Check) TimeLimit() time.Duration { return time.Duration(cmp.Or(c.Timeout, c.Interval)) }

// GapMax returns the longest time between two checks that both pass.
func (c Check) GapMax() time.Duration { return time.Duration(c.Interval) + c.TimeLimit() }

func (c Check) withDefaults() Check {
	c.Interval = cmp.Or(c.Interval, Duration(CheckIntervalDefault))
	c.Failures = cmp.Or(c.Failures, CheckFailuresDefault)
	return c
}

func (c Check) validate() *Problem {
	if problem := cmp.Or(c.validateKind(), c.validateHeaders()); problem != nil {
		return problem
	}
	switch interval, limit := time.Duration(c.Interval), c.TimeLimit(); {
	case interval < CheckIntervalMin || interval > TTLMax:
		return NewProblem(CodeInvalid, "%v is not between %v and %v", interval, CheckIntervalMin, TTLMax).InField("check.interval")
	case limit < CheckIntervalMin || limit > TTLMax:
		return NewProblem(CodeInvalid, "%v is not between %v and %v", limit, CheckIntervalMin, TTLMax).InField("check.timeout")
	case c.Failures < 1 || c.Failures > CheckFailuresMax:
		return NewProblem(CodeInvalid, "%d is not between 1 and %d", c.Failures, CheckFailuresMax).InField("check.failures")
	case c.Port < 0 || c.Port > 65535:
		return NewProblem(CodeInvalid, "%d is not between 1 and 65535", c.Port).InField("check.port")
	}
	return nil
}

func (c Check) validateKind() *Problem {
	switch {
	case c.TCP && c.GRPC, (c.TCP || c.GRPC) && c.HTTP != "":
		return NewProblem(CodeInvalid, "a check has only one of http, tcp and grpc").InField("check")
	case c.Service != "" && (!c.GRPC || len(c.Service) > CheckTextMax):
		return NewProblem(CodeInvalid, `a service has at most %d bytes, and needs "grpc":true`, CheckTextMax).InField("check.service")
	case c.TCP || c.GRPC:
		return nil
	}
	target, err := url.ParseRequestURI(c.HTTP)
	if err != nil || target.Host != "" || c.HTTP[0] != '/' {
		return NewProblem(CodeInvalid, "%q is not a path such as /healthz", Truncate(c.HTTP)).InField("check.http")
	}
	return nil
}

// ownHeaders are those that the leader sets itself, besides Stead-*.
var ownHeaders = []string{"connection", "content-length", "transfer-encoding", "te", "trailer", "upgrade"}

func (c Check) validateHeaders() *Problem {
	invalid := func(format string, args ...any) *Problem {
		return NewProblem(CodeInvalid, format, args...).InField("check.headers")
	}
	if len(c.Headers) > CheckHeadersMax || len(c.Headers) > 0 && c.TCP {
		return invalid("a check has at most %d headers, and a tcp check has none", CheckHeadersMax)
	}
	seen := make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(c.Headers)) {
		value, lower := c.Headers[name], strings.ToLower(name)
		switch {
		case !isToken(name) || seen[lower]:
			return invalid("%q is no name of a header, or is there twice", Truncate(name))
		case slices.Contains(ownHeaders, lower) || strings.HasPrefix(lower, "stead-"):
			return invalid("the leader sets %s itself", Truncate(name))
		case len(name)+len(value) > CheckTextMax || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }):
			return invalid("%s has a control character, or more than %d bytes", Truncate(name), CheckTextMax)
		}
		seen[lower] = true
	}
	return nil
}
