package forward

import (
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/h2c"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// clientRequest is the request as the client has sent it, and what the proxy knows about the client.
type clientRequest struct {
	handler *Handler

	conn       *inbound.Conn
	head       *wire.Request
	to         dispatch
	started    time.Time
	forwarding forwardingInfo
	protocols  []string         // the client offers to upgrade to
	returned   *returnedRequest // nil unless a page has come back from a direct transfer
	isRouted   bool             // by a ring, so a later fault of the connection concerns the body
}

func (c *clientRequest) end() {
	c.conn, c.head, c.protocols, c.returned, c.isRouted = nil, nil, nil, nil, false
	c.to = dispatch{}
}

// hasHead reports whether the request's head could be parsed.
func (c *clientRequest) hasHead() bool {
	fault := c.conn.Fault()
	return fault == nil || errors.Is(fault, inbound.ErrBodyTooLarge) || c.isRouted
}

// failed is the problem with a request whose body could not be read.
func (c *clientRequest) failed(err error) *api.Problem {
	c.conn.DisableKeepAlive()
	switch {
	case errors.Is(err, upstream.ErrBodyTooLarge):
		return c.tooLarge()
	case errors.Is(err, errMessageTooLarge):
		return api.NewProblem(api.CodeTooLarge, "a message is longer than %d bytes", c.handler.limits.Load().BodyMax)
	case errors.Is(err, h2c.ErrHeadTooLarge):
		return api.NewProblem(api.CodeHeaderTooLarge, "the headers are longer than the node allows")
	case c.isAborted():
		return c.gone("the client closed its side of the connection before it had sent the whole body")
	}
	return c.unreadable(c.conn.Fault())
}

// isAborted reports whether the client disconnected before it had sent the whole request.
func (c *clientRequest) isAborted() bool { return errors.Is(c.conn.Fault(), inbound.ErrTruncated) }

// gone is the problem with a client that disconnected. Only a client that closed just its own side can read it.
func (c *clientRequest) gone(detail string) *api.Problem {
	c.conn.DisableKeepAlive()
	return api.NewProblem(api.CodeClientGone, "%s", detail)
}

func (c *clientRequest) tooLarge() *api.Problem {
	return api.NewProblem(api.CodeTooLarge, "the body is longer than %d bytes", c.handler.limits.Load().BodyMax)
}

// unreadable is the problem with a request that could not be read from the client.
func (c *clientRequest) unreadable(fault error) *api.Problem {
	var syntax wire.SyntaxError
	switch {
	case errors.Is(fault, inbound.ErrBodyTooLarge):
		return c.tooLarge()
	case errors.Is(fault, inbound.ErrHeadTooLarge):
		return api.NewProblem(api.CodeHeaderTooLarge, "%v", fault)
	case errors.Is(fault, inbound.ErrSlow):
		return api.NewProblem(api.CodeTooSlow, "%v", fault)
	case errors.Is(fault, inbound.ErrTooManyFromAddress), errors.Is(fault, inbound.ErrTooManyClients):
		return api.NewProblem(api.CodeTooManyConnections, "%v", fault)
	case errors.As(fault, &syntax), errors.Is(fault, inbound.ErrTruncated):
		return api.NewProblem(api.CodeBadRequest, "%v", fault)
	default:
		return api.NewProblem(api.CodeBadRequest, "the request cannot be read")
	}
}
