package dataplane

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// nodeHealth has what requests have found out about the failures of nodes. It logs a failure that repeats only now and then.
type nodeHealth struct {
	logger *slog.Logger
	routes *routing.Follower

	breakers               circuitBreakers
	errors                 nodeErrors
	faults                 nodeFaults
	certificateErrorLogged atomic.Int64 // when a certificate error was last logged, Unix time in nanoseconds
}

// recordError counts a failure, unless this machine is to blame.
func (h *nodeHealth) recordError(node api.NodeID, stage upstream.FailureStage, err error) {
	if !isLocalError(err) {
		h.errors.record(node, stage, errors.Is(err, syscall.ECONNREFUSED), time.Now())
	}
}

// logWrongNode logs that a node's address is used by another node, if that is why an attempt failed.
func (h *nodeHealth) logWrongNode(to upstream.Target, err error) {
	var wrong *wrongNodeError
	if !errors.As(err, &wrong) || !h.faults.shouldLog(nodeFault{to.Node, wrong.Error()}, time.Now()) {
		return
	}
	text := "a node's address is used by another node"
	if ring := h.routes.Ring(); ring != nil && wrong.cluster != "" && wrong.cluster != ring.View.Table.Cluster {
		text = "a node's address is used by a node of another cluster"
	}
	h.logger.Warn(text, "node", to.Node, "address", to.Address, "used_by", wrong.node, "its_cluster", wrong.cluster)
}

// distrustLogInterval is the time between log entries about certificates.
const distrustLogInterval = 10 * time.Second

// logCertificateError logs that a connection to a node failed because of a certificate. The response to the client only
// says that the node cannot be reached.
func (h *nodeHealth) logCertificateError(node api.NodeID, err error) {
	if !errors.Is(err, transport.ErrDistrust) && !transport.IsCertificateRejected(err) {
		return
	}
	now, last := time.Now().UnixNano(), h.certificateErrorLogged.Load()
	if now-last >= int64(distrustLogInterval) && h.certificateErrorLogged.CompareAndSwap(last, now) {
		h.logger.Warn("a node and this proxy do not accept each other's certificates", "node", node, "error", err)
	}
}
