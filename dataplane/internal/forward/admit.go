package forward

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/shardkey"
)

// admitBody decides whether a client that sent "Expect: 100-continue" should send its body: only if the request can be sent
// to a node. If not, it responds to the request and returns false. Otherwise serve follows, and admits it again.
func (h *Handler) admitBody(conn *inbound.Conn, to dispatch) bool {
	x := h.begin(conn, to)
	defer x.end()
	if h.isProbe(x.client.head) {
		return true
	}
	if x.respondForHost() {
		return false
	}
	problem := x.admit()
	if problem != nil {
		x.response.respondWithProblem(problem)
		x.record()
	}
	return problem == nil
}

// admit checks the request's head and routes the request, unless its key is in the body.
func (x *exchange) admit() *api.Problem {
	if x.client.to.refusal != nil {
		return x.client.to.refusal
	}
	if x.handler.forwarding.isLoop(&x.client.head.Head) {
		return api.NewProblem(api.CodeLoop, "the request has passed through this proxy before, according to its Via header")
	}
	if x.client.head.IsConnect() {
		x.client.conn.DisableKeepAlive()
		return api.NewProblem(api.CodeConnect, "this proxy does not support CONNECT")
	}
	if problem := x.client.admitUpgrade(); problem != nil {
		return problem
	}
	if x.client.head.Length > x.handler.limits.Load().BodyMax {
		return x.client.tooLarge()
	}
	head, keyRequest := x.client.head, &x.route.keyRequest
	keyRequest.Target, keyRequest.Headers, keyRequest.Length = head.Target, head, head.Length
	keyRequest.HostKey = x.host.match.Key()
	problem := x.route.find()
	if problem == shardkey.ErrNeedsBody {
		x.route.keyInBody = true
		return nil
	}
	return problem
}
