package dataplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/admin"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/dataplane/internal/tracing"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/http/pageguard"
	"github.com/stead-io/stead/internal/http/poller"
	"github.com/stead-io/stead/internal/random"
)

// Proxy is a running proxy. It starts and stops its parts.
//
// docs/reference/http.md describes how it forwards requests. In rarer cases, it behaves as follows:
//
//   - After an early response, such as a 413 during an upload, it discards the rest of the request, so that the client can read the
//     response. It gives up after 1 GiB, 30 s, or 5 s of silence (1 s in HTTP/2).
//   - It sends 100 Continue itself, forwards other interim responses only to HTTP/1.1 clients, and accepts 101 only for an upgrade. It
//     removes offers to upgrade to h2c, other versions of HTTP, TLS and stead-*.
//   - It begins to watch for a client's disconnect after 100 to 200 ms. Except on Linux, it notices only when it next has data for the
//     client. A client that closes only its sending side counts as disconnected, as in nginx. Multipath TCP is not supported.
//   - If the memory for long bodies is used up (Config.BodiesHeld), a request with such a body gets 503 if its slot moves or its key is
//     in the body.
//   - A request whose Accept lists text/event-stream is long-running. A long-running request without Content-Length has no
//     Config.RateMin. A gRPC call also ends at its grpc-timeout.
//   - It forwards each message of a gRPC response when that is whole, so that a status can follow if the call breaks. If a node resets a
//     call after the head of its response, the client gets the status that gRPC defines for that reset.
//   - Once a node is down, the proxy sends it OPTIONS *. A node that still responds completes its requests. Otherwise, responses are cut
//     short after 0.5 s, and gRPC calls end with UNAVAILABLE. A WebSocket gets a close frame, unless the node was in the middle of a
//     frame.
//   - If at least five connections to a node have failed over 3 s, and none has succeeded, only one request at a time still tries the
//     node. The proxy treats a 421 wrong_node like a refused connection. TLS does not replace that check, because clusters with the same
//     CA can have equal node ids.
//   - On Linux, the kernel drops a connection with its unsent data if the node acknowledges nothing for three quarters of
//     Config.Deadline, at most 20 s. For a long body over HTTP/1.1, the limit is Config.StreamTimeout.
//   - To a node with HTTP/2, it sends a request once more if the node has refused it (REFUSED_STREAM, GOAWAY). It drops Upgrade, and
//     closes a connection on which the node ignores a ping, or on Linux acknowledges nothing for 20 s.
//   - The connections of a login with NTLM or Negotiate close with the client's connection, or when they have been idle for too long.
//     After that, or at another node, the service asks the client to log in again. Behind a trusted proxy, a login also ends with the
//     first request from another address.
type Proxy struct {
	settings settings
	logger   *slog.Logger
	control  control
	seal     *domains.Seal // nil without Config.SealKey

	poller   *poller.Poller // of the connections of clients, and of those to nodes
	ports    *ports.Ports
	server   *inbound.Server
	admin    *admin.Server
	floating *floatingAddresses // nil: there are none

	dispatcher    *forward.Dispatcher
	services      services
	first         *service // of services
	closeResolver func()   // stops looking up the nodes' names
	beats         *beats

	metrics *proxyMetrics
	access  accessLog
	tracer  *tracing.Tracer // nil: off

	tasks     sync.WaitGroup // see startTasks
	stopTasks context.CancelFunc
	leaving   atomic.Bool // the proxy is stopping
	replaced  atomic.Bool // another process has taken over
	closeOnce sync.Once
	closeErr  error
	done      chan struct{}

	failMu  sync.Mutex
	failure error
}

// Open starts a proxy. It returns once the proxy serves clients, even if it has no ring yet. It fails if the ring of the cluster's
// only service does not have the configured key rules.
func Open(config Config) (*Proxy, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("cannot open proxy: %w", err)
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	members, err := client.New(client.Config{
		Members: config.Control, Security: config.Security, Token: config.Token, Logger: config.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("cannot open proxy: %w", err)
	}
	members.FollowMembers(config.DataDir)
	return open(config, memberClient{members})
}

func open(config Config, members control) (*Proxy, error) {
	if config.Predecessor != nil {
		config.ID = config.Predecessor.ID
	}
	if config.ID == "" && config.Security.TLS != nil && config.Security.TLS.Identity().Name != transport.AnyName {
		config.ID = api.ProxyID(config.Security.TLS.Identity().Name)
	}
	if config.ID == "" {
		config.ID = randomID()
	}
	p := &Proxy{
		settings: settings{initial: config}, logger: config.Logger, control: members, done: make(chan struct{}),
	}
	p.settings.initial.Security, p.closeResolver = config.Security.WithResolver()
	access, err := accesslog.OpenCounting(config.AccessLog, config.Logger, &p.access.dropped)
	p.access.current.Store(access)
	if err == nil {
		p.tracer = tracing.Open(config.Tracing, string(config.ID), config.Logger)
		err = p.start()
	}
	if err != nil {
		members.Close()
		p.closeResolver()
		p.closeTracer(context.Background())
		return nil, fmt.Errorf("cannot open proxy: %w", errors.Join(err, closeLog(context.Background(), p.access.current.Swap(nil))))
	}
	return p, nil
}

// start starts the parts of the proxy. It begins with those that can fail.
func (p *Proxy) start() (err error) {
	p.seal, err = domains.NewSeal(p.settings.initial.SealKey)
	if err = errors.Join(err, p.settings.initial.readFiles()); err != nil {
		return err
	}
	if p.poller, err = poller.New(!p.settings.initial.NoIOUring); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			p.poller.Close()
		}
	}()
	if p.ports, err = p.listen(); err != nil {
		return err
	}
	if err = p.openServices(); err != nil {
		return errors.Join(err, p.ports.Close())
	}
	p.serve()
	return nil
}

// openServices gets the rings, and checks that the proxy can serve by them.
func (p *Proxy) openServices() (err error) {
	config := &p.settings.initial
	p.beats = newBeats(p)
	p.dispatcher = forward.NewDispatcher(forward.Config{
		Trail: config.Trail, StickyCookie: config.StickyCookie, OnMove: config.OnMove, TunnelIdle: config.TunnelIdle, BodiesHeld: config.BodiesHeld,
		HTTPSAddress: p.HTTPSAddr(), IsEncrypted: config.Security.TLS != nil, Seal: p.seal, AccessLog: &p.access.current, Tracer: p.tracer, Ready: p.Ready,
	}, config.limits())
	p.services = services{
		shared:  &shared{settings: &p.settings, poller: p.poller, seal: p.seal, dispatcher: p.dispatcher},
		control: p.control, logger: p.logger, disk: serviceDisk{dir: config.DataDir}, hasNews: p.beats.hurry, stale: make(chan struct{}, 1),
	}
	if err := p.services.open(p.fail); err != nil {
		return err
	}
	p.first = p.services.first
	if config.Predecessor != nil && p.Ready() != nil {
		err = errNoRing
	} else if err = p.checkTCP(); err == nil {
		p.floating, err = openFloating(config)
	}
	if err != nil {
		p.services.close()
	}
	return err
}

// serve starts the parts that cannot fail.
func (p *Proxy) serve() {
	p.settings.status.setLoaded(p.settings.initial.Origin)
	p.checkOpenFiles(p.settings.initial.Connections)
	p.server = inbound.ServeAll(p.ports.ForClients(), p.inbound(&p.settings.initial))
	p.metrics = newProxyMetrics(p)
	p.serveTCP()
	p.floating.start(p)
	p.admin = admin.Serve(p.ports.Admin, p.adminConfig())
	p.startTasks()
	p.logger.Info("proxy is serving", "id", p.settings.initial.ID, "address", p.ports.Address, "admin", p.ports.AdminAddress, "sockets", p.poller.Way())
	if p.ports.HTTPS != nil {
		p.logger.Info("proxy is serving HTTPS", "address", p.HTTPSAddr())
	}
}

// Ready returns why no clients should be sent to this proxy now, or nil. The admin port's /readyz responds with the same. One
// service that it can serve is enough.
func (p *Proxy) Ready() *api.Problem {
	lack := p.dispatcher.Lack()
	switch cutOff := p.first.links.CutOff(); {
	case p.leaving.Load():
		return api.NewProblem(api.CodeDraining, "this proxy is leaving")
	case lack != nil:
		return lack
	case cutOff != "":
		return api.NewProblem(api.CodeOwnerDown, "this proxy is cut off: %s", cutOff)
	default:
		return nil
	}
}

// adminConfig returns what the admin port shows, and its time limits.
func (p *Proxy) adminConfig() admin.Config {
	config := &p.settings.initial
	return admin.Config{
		Ring: p.dispatcher.RingOf, Ready: p.Ready, Settings: func() any { return p.settings.status.show() }, Metrics: p.metrics.handler(),
		Consent: p.floating.consent, Pages: pageguard.At(config.AdminListen, config.Advertise), Logger: p.logger,
		RequestTimeout: config.HeadTimeout, ResponseTimeout: config.StreamTimeout, IdleTimeout: config.IdleTimeout,
	}
}

// startTasks starts the beats, and the tasks of the services.
func (p *Proxy) startTasks() {
	ctx, cancel := context.WithCancel(context.Background())
	p.stopTasks = cancel
	p.services.start(p.server)
	p.tasks.Go(func() { p.beats.run(ctx) })
	p.tasks.Go(func() { p.services.follow(ctx) })
}

// ID returns the id by which the control plane knows the proxy.
func (p *Proxy) ID() api.ProxyID { return p.settings.initial.ID }

// Done returns a channel that is closed when the proxy has been closed or has failed; see Err.
func (p *Proxy) Done() <-chan struct{} { return p.done }

// Err returns why the proxy has failed. It is nil while the proxy runs, and after Close.
func (p *Proxy) Err() error {
	p.failMu.Lock()
	defer p.failMu.Unlock()
	return p.failure
}

func (p *Proxy) fail(err error) {
	p.failMu.Lock()
	defer p.failMu.Unlock()
	if p.failure == nil {
		p.failure = err
		close(p.done)
	}
}

func randomID() api.ProxyID {
	return api.ProxyID("proxy-" + random.Hex(4))
}
