package forward

import (
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/errorpages"
	"github.com/stead-io/stead/dataplane/internal/tracing"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
)

// Limit (proxies): the memory of a proxy for the windows of uploads in HTTP/2 and for gRPC messages that it holds back, beyond the first 64 KiB of each.
const streamsHeldMax = 256 << 20

// Config has what the requests of all services need, and what does not change while the proxy runs. The proxy owns what it points to.
type Config struct {
	Trail        ForwardingConfig
	StickyCookie StickyCookie
	OnMove       TunnelMovePolicy
	// TunnelIdle is how long a tunnel may be silent.
	TunnelIdle time.Duration
	// BodiesHeld is how many bytes of long bodies are buffered at a time.
	BodiesHeld int64
	// HTTPSAddress is host:port of the separate port for HTTPS, or empty.
	HTTPSAddress string
	// IsEncrypted says that the cluster uses TLS towards nodes.
	IsEncrypted bool

	Seal      *domains.Seal                  // nil: the proxy responds to no challenge
	AccessLog *atomic.Pointer[accesslog.Log] // holds nil while the log is off
	Tracer    *tracing.Tracer                // nil: off
	// Ready returns why no clients should be sent to this proxy, or nil.
	Ready func() *api.Problem
}

// Limits are the settings that can change while the proxy runs. dataplane.Config describes them.
type Limits struct {
	Deadline, LongRunningTimeout, StreamTimeout, HeadTimeout time.Duration
	BodyMax                                                  int64
	HeadMax, Connections                                     int
	LongRunningPaths                                         []string
	HealthPath                                               string
	RefuseAlarms, AllowAlarms                                bool
	Pages                                                    *errorpages.Pages // nil: none
}

// shared is what the handlers of all services use.
type shared struct {
	Config
	limits     atomic.Pointer[Limits] // a caller that needs values that belong together loads it once
	dispatcher *Dispatcher

	forwarding forwardingPolicy
	bodies     *upstream.Budget // for long bodies that are buffered for retries
	streams    *upstream.Budget // for the windows of HTTP/2, and for messages of gRPC
	pipes      *socket.PipePool // for long response bodies
	api        apiRelay
}

// NewDispatcher returns a dispatcher that must get its services with Set, before it gets requests.
func NewDispatcher(config Config, first Limits) *Dispatcher {
	d := new(Dispatcher)
	d.shared = &shared{
		Config: config, dispatcher: d, forwarding: newForwardingPolicy(config.Trail),
		bodies: upstream.NewBudget(config.BodiesHeld), streams: upstream.NewBudget(streamsHeldMax), pipes: socket.NewPipePool(),
	}
	d.Reload(first)
	return d
}

// Reload applies other limits. A request in flight may see a mix of old and new values.
func (d *Dispatcher) Reload(next Limits) { d.shared.limits.Store(&next) }

// BodyBudget returns the memory for long bodies that are buffered for retries.
func (d *Dispatcher) BodyBudget() *upstream.Budget { return d.shared.bodies }

// StreamBudget returns the memory for the windows of HTTP/2, and for messages of gRPC.
func (d *Dispatcher) StreamBudget() *upstream.Budget { return d.shared.streams }

// Pipes returns the pipes through which the kernel moves long bodies. The proxy closes them after the last request.
func (d *Dispatcher) Pipes() *socket.PipePool { return d.shared.pipes }
