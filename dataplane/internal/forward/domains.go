package forward

import (
	"bytes"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/http/wire"
)

// listedHost is what the table of hosts says of a request's host. For some hosts, it responds in place of a node.
type listedHost struct {
	handler  *Handler
	client   *clientRequest
	response *responseWriter

	table *hosttable.Table // nil if the proxy has none yet
	match hosttable.Match  // in the table of the request's service. Those of all services count for certificates: see dispatch
}

// find looks up the request's host, once: all attempts of a request have the same key.
func (l *listedHost) find() {
	l.table = l.handler.Hosts.Table()
	if l.table != nil && l.client.to.isChosen {
		l.match = l.table.Find(l.client.head.Host)
	}
}

// respondForHost reports whether the proxy itself has responded to a request for a listed host.
func (x *exchange) respondForHost() bool {
	if x.client.to.listed == (hosttable.Match{}) && x.host.match == (hosttable.Match{}) {
		return false
	}
	if !x.host.respond() {
		return false
	}
	x.record()
	return true
}

// respond reports whether it has responded to the request.
func (l *listedHost) respond() bool {
	return l.respondToChallenge() || l.redirectToHTTPS() || l.refuseOtherName() || l.redirectToTarget() || l.respondForAPI()
}

// respondToChallenge proves to a CA that the cluster serves a host.
func (l *listedHost) respondToChallenge() bool {
	token, isChallenge := bytes.CutPrefix(l.client.head.Target, []byte(domains.ChallengePath))
	host := l.client.to.listed.Exact
	if !isChallenge || host == nil || !host.IsOrdered || l.handler.Seal == nil {
		return false
	}
	if response := l.handler.Seal.ForAccount(l.client.to.listed.Account).ChallengeResponse(string(token)); response != "" {
		l.response.writeOwn(http.StatusOK, "application/octet-stream", 0, []byte(response))
	} else {
		l.response.respondWithProblem(api.NewProblem(api.CodeNotFound, "this is not the token of a challenge"))
	}
	return true
}

// refuseOtherName refuses a request on a connection whose certificate does not cover the host. A browser then opens a new one. A trusted
// gateway would not, and is exempt (RFC 9110, section 7.4).
func (l *listedHost) refuseOtherName() bool {
	name := l.client.conn.ServerName()
	if name == "" || l.client.forwarding.peer.Trusted || wire.EqualFold(hosttable.Name(l.client.head.Host), name) ||
		l.client.to.listed.Certified(l.client.started) == nil || hosttable.Covers(l.client.conn.CertifiedNames(), l.client.head.Host) {
		return false
	}
	l.response.respondWithProblem(api.NewProblem(api.CodeWrongHost, "this connection was opened for another host than the request names"))
	return true
}
