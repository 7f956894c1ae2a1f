// Package healthcheck sends one health check to a static node: over HTTP, TCP or gRPC.
//
// It says how a check has failed, and in particular whether the node could be reached at all. It owns neither when checks are sent, nor what
// their results mean for a node's status. It connects only to the host that the node has registered.
package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http/httptrace"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/portcheck"
)

// textMax is how many characters of a path and of an error a failed check shows. The history keeps them.
const textMax = 200

// Checker checks the nodes of one cluster.
type Checker struct {
	Security transport.Security
	Cluster  api.ClusterID
}

// target is a node with the address of its check.
type target struct {
	Checker
	node    api.Registration
	address string
}

// Run sends a node's check, and returns within its time limit, or twice that if the check has a port of its own.
func (c Checker) Run(ctx context.Context, node api.Registration) liveness.Probe {
	own := api.HostPort(node.Address)
	c.Security = c.Security.ForNode(node.Address)
	to := target{Checker: c, node: node, address: own}
	if host, _, err := net.SplitHostPort(own); err == nil && node.Check.Port != 0 {
		to.address = net.JoinHostPort(host, strconv.Itoa(node.Check.Port))
	}
	check := to.checkHTTP
	switch {
	case node.Check.TCP:
		check = to.checkTCP
	case node.Check.GRPC || node.Check.HTTP == grpcHealthPath:
		check = to.checkGRPC
	}
	var isConnected atomic.Bool // also by TLS
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isConnected.Store(true) }})
	result := run(traced, node.Check.TimeLimit(), check)
	if c.Security.TLS != nil && result.Failure != "" && !result.Unreachable && !isConnected.Load() {
		result.Failure += api.LacksTLS
	}
	if result.Unreachable && to.address != own { // an operator may close that port to take the node out
		to.address = own
		atOwn := run(ctx, node.Check.TimeLimit(), to.checkTCP)
		result.Unreachable, result.Refused = atOwn.Unreachable, atOwn.Refused
	}
	return result
}

// statusError is a response that says that the node is not healthy.
type statusError string

func (e statusError) Error() string { return string(e) }

// run calls a check, which returns words for what it has sent.
func run(ctx context.Context, limit time.Duration, check func(context.Context) (sent string, err error)) liveness.Probe {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var isAccepted atomic.Bool
	sent, err := check(transport.OnAccepted(ctx, func() { isAccepted.Store(true) }))
	if err == nil {
		return liveness.Probe{}
	}
	result := liveness.Probe{Unreachable: !isAccepted.Load()}
	switch {
	case errors.As(err, new(statusError)):
		result.Failure, result.Unreachable = fmt.Sprintf("%s returned %.*s", sent, textMax, err.Error()), false
	case errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil:
		result.Failure = fmt.Sprintf("%s got no response within %v", sent, limit)
	default:
		result.Failure = fmt.Sprintf("%s: %.*s", sent, textMax, err.Error())
		result.Refused = result.Unreachable && errors.Is(err, syscall.ECONNREFUSED)
	}
	return result
}

func (t target) identity() transport.Identity {
	return transport.Identity{Role: transport.RoleNode, Name: string(t.node.ID)}
}

func (t target) isH2C() bool {
	_, h2c := api.SplitH2C(t.node.Address)
	return h2c && t.address == api.HostPort(t.node.Address)
}

// checkTCP makes no TLS handshake. A server behind the proxies' TCP port has no certificate of the cluster.
func (t target) checkTCP(ctx context.Context) (sent string, err error) {
	return "a connection to " + t.address, portcheck.Run(ctx, t.Security, t.address)
}
