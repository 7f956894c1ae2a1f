// Package nodehealth has what a proxy finds out about the nodes of one service: failures of requests, circuit breakers, the checks of
// links that the leader asks for, and nodes that are down and silent.
//
// It reports to the leader, and tells requests how soon to fail. It never decides which node holds a slot, and knows requests only as a
// [Waiter]. While all nodes work, it runs no timer, and costs a request one atomic load.
package nodehealth

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// Failures has what requests have found out about the failures of nodes. It logs a failure that repeats only now and then.
type Failures struct {
	logger *slog.Logger
	routes *routing.Follower

	Breakers               Breakers
	errors                 nodeErrors
	faults                 nodeFaults
	certificateErrorLogged atomic.Int64 // when a certificate error was last logged, Unix time in nanoseconds
}

// NewFailures returns the failures of the nodes in the rings of a follower. There are none yet.
func NewFailures(routes *routing.Follower, logger *slog.Logger) *Failures {
	return &Failures{logger: logger, routes: routes}
}

// RecordResult records the outcome of an attempt for circuit breaker and node errors. isCache says that other nodes can serve the request.
func (h *Failures) RecordResult(to upstream.Target, isCache bool, err error) {
	stage := upstream.FailureStage(0)
	if err != nil {
		stage = nodeconns.FailureStage(err)
		h.recordError(to.Node, stage, err)
	}
	if stage != upstream.NotConnected {
		if h.Breakers.recordSuccess(to) {
			h.logger.Info("node accepts connections again", "node", to.Node, "address", to.Address)
		}
		return
	}
	h.logWrongNode(to, err)
	if isLocalError(err) || !h.Breakers.RecordFailure(to, isCache, time.Now()) {
		return
	}
	if isCache {
		h.logger.Info("node accepts no connections; other nodes get its requests", "node", to.Node, "address", to.Address, "error", err)
	} else {
		h.logger.Warn("node accepts no connections; requests to it are refused, except for probes", "node", to.Node, "address", to.Address, "error", err)
	}
}

// Report returns the recent failures, for a beat. It also drops the breakers that no request has needed for long.
func (h *Failures) Report(now time.Time) []api.NodeErrors {
	h.Breakers.sweep(now)
	return h.errors.recent(now, h.Breakers.OpenNodes())
}

// LogInvalidResponse logs why a node's response is invalid.
func (h *Failures) LogInvalidResponse(node api.NodeID, fault string) {
	if h.faults.shouldLog(nodeFault{node, fault}, time.Now()) {
		h.logger.Warn("node sent an invalid response", "node", node, "fault", fault)
	}
}

// recordError counts a failure, unless this machine is to blame.
func (h *Failures) recordError(node api.NodeID, stage upstream.FailureStage, err error) {
	if !isLocalError(err) {
		h.errors.record(node, stage, errors.Is(err, syscall.ECONNREFUSED), time.Now())
	}
}

// logWrongNode logs that a node's address is used by another node, if that is why an attempt failed.
func (h *Failures) logWrongNode(to upstream.Target, err error) {
	var wrong *WrongNodeError
	if !errors.As(err, &wrong) || !h.faults.shouldLog(nodeFault{to.Node, wrong.Error()}, time.Now()) {
		return
	}
	text := "a node's address is used by another node"
	if ring := h.routes.Ring(); ring != nil && wrong.Cluster != "" && wrong.Cluster != ring.View.Table.Cluster {
		text = "a node's address is used by a node of another cluster"
	}
	h.logger.Warn(text, "node", to.Node, "address", to.Address, "used_by", wrong.Node, "its_cluster", wrong.Cluster)
}

// distrustLogInterval is the time between log entries about certificates.
const distrustLogInterval = 10 * time.Second

// LogCertificateError logs that a connection to a node failed because of a certificate. The response to the client only
// says that the node cannot be reached.
func (h *Failures) LogCertificateError(node api.NodeID, err error) {
	if !errors.Is(err, transport.ErrDistrust) && !transport.IsCertificateRejected(err) {
		return
	}
	now, last := time.Now().UnixNano(), h.certificateErrorLogged.Load()
	if now-last >= int64(distrustLogInterval) && h.certificateErrorLogged.CompareAndSwap(last, now) {
		h.logger.Warn("a node and this proxy do not accept each other's certificates", "node", node, "error", err)
	}
}

// WrongNodeError means that another node is now at a node's address. It has refused the request.
type WrongNodeError struct {
	Node    api.NodeID
	Cluster api.ClusterID // empty: the node does not know it yet
}

func (e *WrongNodeError) Error() string {
	return fmt.Sprintf("the address is used by node %s of cluster %s", e.Node, e.Cluster)
}
