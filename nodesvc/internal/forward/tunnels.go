package forward

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/h1"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/supervision/suspects"
)

// Tunnels forwards requests to switch to another protocol, such as WebSocket. If the service agrees, the connection becomes a tunnel.
type Tunnels struct {
	Forwarder *Forwarder
	Idle      time.Duration   // how long a tunnel may be idle before it is closed
	Running   *sync.WaitGroup // counts these requests, for which a server does not wait when it shuts down

	open  atomic.Int64
	total atomic.Uint64
}

// Counts returns how many tunnels are open, and how many were ever opened.
func (t *Tunnels) Counts() (open int64, total uint64) { return t.open.Load(), t.total.Load() }

// Hold calls during, and keeps the slot of a request on this node until during returns. The context of during ends when the tunnel must.
type Hold func(r *http.Request, during func(context.Context)) error

// Handler returns a handler that passes other requests to the Forwarder. hold is nil behind a gate, which holds the slot itself, and ends
// the request's context.
func (t *Tunnels) Handler(hold Hold) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		protocols := gate.RequestedProtocols(r)
		if len(protocols) == 0 {
			t.Forwarder.ServeHTTP(w, r)
			return
		}
		if r.ContentLength != 0 {
			api.NewProblem(api.CodeUpgrade, "a request with a body cannot switch to %q", api.Truncate(strings.Join(protocols, ", "))).WriteTo(w)
			return
		}
		t.Running.Add(1)
		defer t.Running.Done()
		u := &upgrade{tunnels: t, protocols: protocols}
		defer u.lingerClose()
		if hold == nil {
			u.serve(w, r)
			return
		}
		err := hold(r, func(ctx context.Context) { u.serve(w, r.WithContext(ctx)) })
		if err != nil {
			nodesvc.WriteError(w, r, err)
		}
	})
}

// upgrade is one request to switch to another protocol.
type upgrade struct {
	tunnels   *Tunnels
	protocols []string // requested

	client net.Conn       // set when the service has agreed
	tunnel *tunnel.Tunnel // set when the client has received the response
}

// serve forwards the request. If the service switches protocols, serve runs the tunnel until it ends or the request's context does.
// Any other response is forwarded as usual.
func (u *upgrade) serve(w http.ResponseWriter, r *http.Request) {
	x := u.tunnels.Forwarder.begin(w, r, u.protocols)
	response, err := x.send()
	if err != nil || response.Head().Status != http.StatusSwitchingProtocols {
		x.finish(response, err)
		return
	}
	service, early, protocol := h1.TakeUpgraded(response)
	x.endCall(suspects.Answered)
	if key := nodesvc.KeyOf(r.Context()); key != nil && x.forwarder.Tracker != nil {
		service = x.forwarder.Tracker.Socket(r.Context(), service, key)
	}
	x.copyState(w.Header(), &response.Head().Head)
	x.release()
	if delayed, ok := w.(*gate.Response); ok {
		socket, ok := delayed.Switch(service, early)
		if !ok {
			return
		}
		socket.Refused = func() { u.tunnel.End(tunnel.Moved) }
		service, early = socket, nil
	}
	if u.newTunnel(w, response.Head(), tunnel.Endpoint{Conn: service, Early: early}, protocol) {
		u.runTunnel(r.Context())
	}
}

// newTunnel sends the client the response, and creates the tunnel. It returns false if the client's connection has failed.
func (u *upgrade) newTunnel(w http.ResponseWriter, response *wire.Response, service tunnel.Endpoint, protocol string) bool {
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		_ = service.Conn.Close()
		api.NewProblem(api.CodeUpgrade, "this connection cannot be upgraded").WriteTo(w)
		return false
	}
	u.client = client
	head := upstream.AppendResponse(nil, response, 0)
	head = append(append(append(head, "Connection: Upgrade\r\nUpgrade: "...), protocol...), "\r\n\r\n"...)
	if _, err := client.Write(head); err != nil {
		_ = service.Conn.Close()
		return false
	}
	early, _ := buffered.Reader.Peek(buffered.Reader.Buffered()) // cannot fail: they are buffered
	u.tunnel = tunnel.New(tunnel.Config{
		Client: tunnel.Endpoint{Conn: client, Early: early}, Node: service,
		Protocol: protocol, Idle: u.tunnels.Idle,
	})
	return true
}

func (u *upgrade) runTunnel(ctx context.Context) {
	u.tunnels.total.Add(1)
	u.tunnels.open.Add(1)
	defer u.tunnels.open.Add(-1)
	stop := context.AfterFunc(ctx, func() { u.tunnel.End(tunnel.Moved) })
	defer stop()
	u.tunnel.Run()
}

// lingerClose closes the client's connection. Before that it gives the client time to read why the tunnel has ended. The slot does
// not wait for it.
func (u *upgrade) lingerClose() {
	if u.client == nil {
		return
	}
	if u.tunnel != nil {
		u.tunnel.LingerClose()
	}
	_ = u.client.Close()
}
