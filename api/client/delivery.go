package client

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/routing"
	"github.com/stead-io/stead/internal/shardkey"
)

// Limits of the attempts to deliver a request. They are those of a proxy.
const (
	redirectsMax     = 3
	connectTimeout   = 3 * time.Second
	connectDelayMin  = 10 * time.Millisecond
	connectDelayMax  = 200 * time.Millisecond
	misdirectedDelay = 250 * time.Millisecond
	misdirectedMax   = 10 * time.Second // nodes may refuse a request for this long while its slot moves
)

// delivery brings one request to the node that has the state of its key.
type delivery struct {
	transport *Transport
	request   *http.Request
	body      *replayedBody // nil: there is none

	ring  *routing.Ring
	key   []byte // nil: the request has no key, and may go to any node
	slot  ring.Slot
	epoch api.Epoch
	node  ring.Node

	knowsClock   bool // a node has refused the request because of its deadline
	redirects    int  // 421 responses that were followed by this ring
	refusedSince time.Time
	sent         time.Time // the last attempt
	connectUntil time.Time
	connectDelay time.Duration
}

var errSticky = api.NewProblem(api.CodeNoKey, "the request has no key, and only a proxy gives out keys: configure one")

var errSessions = api.NewProblem(api.CodeNoKey, "the service has the setting sessions, and only a proxy routes by sessions: configure one")

var errGivenUp = errors.New("the node cannot be reached")

// deliver sends the request until a node has responded, or it fails. Problems are those that a proxy responds with.
func (x *delivery) deliver() (*http.Response, error) {
	x.body = newReplayedBody(x.request)
	defer x.body.release()
	if x.transport.routes.Ring() == nil {
		return x.sendToProxy(api.NewProblem(api.CodeNoRing, "there is no ring yet: no member of the control plane has responded"))
	}
	err := x.route()
	for err == nil {
		var response *http.Response
		response, err = x.attempt()
		switch {
		case err != nil:
			err = x.retry(err)
		case x.isRefused(response):
			err = x.redirect(response)
		default:
			x.setOwnHeaders(response.Header)
			return response, nil
		}
	}
	switch {
	case errors.Is(err, errSessions):
		return x.sendToProxy(errSessions)
	case errors.Is(err, errGivenUp):
		return x.sendToProxy(api.NewProblem(api.CodeOwnerDown, "node %s is %s in ring %s and could not be reached", x.node.ID, x.node.Status, x.ring.Version()))
	case (errors.Is(err, shardkey.ErrNoKey) || errors.Is(err, shardkey.ErrNoAlarmsKey)) && x.ring.View.Settings.NoKey == api.NoKeySticky:
		return x.sendToProxy(errSticky) // it gives the client a key, in a cookie
	}
	return nil, err
}

// route finds key, slot and node by the current ring.
func (x *delivery) route() error {
	x.ring = x.transport.routes.Ring()
	if x.ring.View.Settings.HasSessions() {
		return errSessions
	}
	key, err := x.findKey()
	if errors.Is(err, shardkey.ErrNoKey) {
		switch x.ring.View.Settings.ForKeyless() {
		case api.NoKeyAny:
			return x.routeAnywhere()
		case api.NoKeyNew:
			if key, err = x.key, nil; key == nil { // a request that is routed again keeps its key
				key = x.ring.FreshKey()
			}
		}
	}
	if err != nil {
		return err
	}
	slot, epoch, node, held := x.ring.View.Locate(key)
	if !held {
		return x.ring.Unassigned(slot)
	}
	x.key, x.slot, x.epoch, x.node = x.ring.View.Settings.Groups.Of(key), slot, epoch, node
	if node.Status == ring.StatusDown || !x.transport.isReachable(node) {
		return errGivenUp
	}
	return nil
}

// findKey applies the key rules. It reads the body if they need it.
func (x *delivery) findKey() ([]byte, error) {
	request := shardkey.Request{Target: []byte(x.request.URL.RequestURI()), Headers: fieldsOf(x.request), Length: x.body.length()}
	key, _, err := shardkey.Extract(x.ring.Rules, &request)
	if !errors.Is(err, shardkey.ErrNeedsBody) {
		return key, err
	}
	if request.Body, request.IsCut, err = x.body.readBeginning(shardkey.BodyMax); err != nil {
		return nil, err
	}
	request.Length = int64(len(request.Body))
	key, _, err = shardkey.Extract(x.ring.Rules, &request)
	return key, err
}

func (x *delivery) routeAnywhere() error {
	if len(x.ring.Up) == 0 {
		return api.NewProblem(api.CodeOwnerDown, "no node is up in ring %s", x.ring.Version())
	}
	for range x.ring.Up {
		x.key, x.node = nil, x.ring.Up[x.transport.next.Add(1)%uint64(len(x.ring.Up))]
		if x.transport.isReachable(x.node) {
			return nil
		}
	}
	return errGivenUp
}

// ownHeaders is how many headers attempt adds at most.
const ownHeaders = 7

// attempt sends the request to the node.
func (x *delivery) attempt() (*http.Response, error) {
	r, err := x.copyOf(x.request)
	if err != nil {
		return nil, err
	}
	removeOwnHeaders(r.Header)
	values := make([]string, 0, ownHeaders) // of all headers below
	set := func(name, value string) {
		values = append(values, value)
		r.Header[name] = values[len(values)-1:]
	}
	set(api.HeaderCluster, string(x.ring.View.Table.Cluster))
	set(api.HeaderNode, string(x.node.ID))
	if x.key != nil {
		set(api.HeaderKey, api.EncodeKey(x.key))
		set(api.HeaderSlot, strconv.Itoa(int(x.slot)))
		set(api.HeaderEpoch, strconv.FormatUint(uint64(x.epoch), 10))
	}
	if x.body.shouldAsk() {
		set("Expect", "100-continue")
	}
	clock := x.transport.clockOf(x.node.ID)
	x.sent = time.Now()
	if expires := clock.At(x.deadline(x.sent)); expires != 0 {
		set(api.HeaderExpires, strconv.FormatUint(expires, 10))
	}
	response, err := x.transport.send(r, x.node)
	if err == nil {
		clock.Learn([]byte(response.Header.Get(api.HeaderClock)), x.sent)
	}
	return response, err
}

// deadlineMax is how long a node may still begin to handle a request without a deadline.
const deadlineMax = time.Minute

// deadline returns when the client stops waiting. The node refuses the request after that.
func (x *delivery) deadline(now time.Time) time.Time {
	latest := now.Add(deadlineMax)
	if deadline, ok := x.request.Context().Deadline(); ok && deadline.Before(latest) {
		return deadline
	}
	return latest
}

// copyOf returns a copy of a request whose URL and header can be changed, with the body from its beginning. header has room for more
// fields.
func (x *delivery) copyOf(r *http.Request) (*http.Request, error) {
	next, target := *r, *r.URL
	next.URL, next.Header = &target, make(http.Header, len(r.Header)+ownHeaders)
	maps.Copy(next.Header, r.Header)
	if !isRepeatable(r) {
		preventReplay(next.Header)
	}
	if next.Host == "" {
		next.Host = r.URL.Host
	}
	if x.body == nil {
		return &next, nil
	}
	var err error
	next.Body, err = x.body.restart()
	next.GetBody = x.body.copies() // net/http needs it when it finds an idle connection closed
	return &next, err
}

// preventReplay keeps net/http from sending a request again when a reused connection breaks. It does so if one of these headers is
// present, even without a value, but looks only for their canonical spelling.
func preventReplay(header http.Header) {
	for _, name := range []string{api.HeaderIdempotencyKey, "X-Idempotency-Key"} {
		if values, isPresent := header[name]; isPresent {
			lower := strings.ToLower(name)
			header[lower] = slices.Concat(header[lower], values)
			delete(header, name)
		}
	}
}

// removeOwnHeaders removes the headers between proxies and nodes, however they are spelled.
func removeOwnHeaders(header http.Header) {
	for name := range header {
		if len(name) > len(ownPrefix) && strings.EqualFold(name[:len(ownPrefix)], ownPrefix) && !isAlphanumeric(name[len(ownPrefix)]) {
			delete(header, name)
		}
	}
}

const ownPrefix = "Stead"

func isAlphanumeric(c byte) bool { return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' }

// setOwnHeaders leaves only those headers of a response that a proxy adds: which node has responded, if the client has asked for it.
func (x *delivery) setOwnHeaders(header http.Header) {
	removeOwnHeaders(header)
	if x.request.Header.Get(api.HeaderShow) != "node" {
		return
	}
	header.Set(api.HeaderNode, string(x.node.ID))
	if x.key != nil {
		header.Set(api.HeaderSlot, strconv.Itoa(int(x.slot)))
		header.Set(api.HeaderEpoch, strconv.FormatUint(uint64(x.epoch), 10))
	}
}

// isRefused reports whether the node has refused the request because it does not have the slot, or is another node. A service can also
// respond with 421 itself, without these headers.
func (x *delivery) isRefused(response *http.Response) bool {
	return response.StatusCode == http.StatusMisdirectedRequest && (response.Header.Get(api.HeaderNode) != "" || x.key != nil && response.Header.Get(api.HeaderEpoch) != "")
}

// redirect decides where to send a request that a node has refused.
func (x *delivery) redirect(response *http.Response) error {
	header := response.Header
	_, _ = io.CopyN(io.Discard, response.Body, 4<<10) // so that the connection can be used again
	_ = response.Body.Close()
	if !x.body.isReplayable() {
		return api.NewProblem(api.CodeSlotMoving, "slot %d is moving to another node: the request's body is too long to be sent again", x.slot)
	}
	if header.Get(api.HeaderNode) != "" { // another node is at the address
		return x.reconnect(time.Now())
	}
	if header.Get(api.HeaderClock) != "" && !x.knowsClock { // the node has refused a write because it could be late; now its clock is known
		x.knowsClock = true
		return nil
	}
	epoch, err := strconv.ParseUint(header.Get(api.HeaderEpoch), 10, 64)
	table := x.ring.View.Table
	owner, listed := table.Node(table.IndexOf(api.NodeID(header.Get(api.HeaderOwner))))
	if err == nil && api.Epoch(epoch) > x.epoch && listed && owner.Status != ring.StatusDown && x.redirects < redirectsMax {
		x.redirects++
		x.epoch, x.node = api.Epoch(epoch), owner
		return nil
	}
	if x.refusedSince.IsZero() {
		x.refusedSince = time.Now()
	}
	if time.Since(x.refusedSince) > misdirectedMax {
		return api.NewProblem(api.CodeSlotMoving, "slot %d is moving to another node: no newer ring arrived in time", x.slot)
	}
	previous := x.ring
	if err := x.wait(misdirectedDelay); err != nil {
		return err
	}
	if err := x.route(); err != nil {
		return err
	}
	if x.ring != previous {
		x.redirects = 0
	}
	return nil
}

// retry decides whether to send a request again that got no response.
func (x *delivery) retry(cause error) error {
	if x.request.Context().Err() != nil {
		return cause
	}
	var dial *net.OpError
	notSent := errors.As(cause, &dial) && dial.Op == "dial"
	if notSent {
		since := time.Now() // so that it is tried at least twice: packets may get lost, and this program may have had no CPU
		if len(x.transport.proxyURLs) > 0 {
			since = x.sent // a proxy may reach it
		}
		failed := x.node
		err := x.reconnect(since)
		if errors.Is(err, errGivenUp) && x.node == failed {
			x.transport.watch.lose(api.HostPort(failed.Address))
		}
		return err
	}
	if errors.Is(cause, net.ErrClosed) && !(isRepeatable(x.request) && x.body.isReplayable()) { // by nodeWatch
		return api.NewProblem(api.CodeOwnerTimeout, "node %s is down and does not respond", x.node.ID)
	}
	hasEnded := errors.Is(cause, io.EOF) || errors.Is(cause, io.ErrUnexpectedEOF) || errors.Is(cause, syscall.ECONNRESET) || errors.Is(cause, syscall.EPIPE) || errors.Is(cause, net.ErrClosed)
	if hasEnded && isRepeatable(x.request) && x.body.isReplayable() {
		return x.reconnect(time.Now())
	}
	return cause
}

// isRepeatable reports whether a request may run twice.
func isRepeatable(r *http.Request) bool {
	return isSafe(r.Method) || r.Header.Get(api.HeaderIdempotencyKey) != ""
}

// isSafe reports whether requests with a method change nothing. In net/http, the empty method is GET.
func isSafe(method string) bool { return method == "" || wire.IsSafeMethod(method) }

// reconnect waits a moment and routes the request again, possibly by a newer ring. It gives up a node some time after the first failure,
// which began at since.
func (x *delivery) reconnect(since time.Time) error {
	if !x.body.isReplayable() {
		return errGivenUp
	}
	if x.connectUntil.IsZero() {
		x.connectUntil, x.connectDelay = since.Add(connectTimeout), connectDelayMin
	}
	if !time.Now().Add(x.connectDelay).Before(x.connectUntil) {
		return x.replaceNode()
	}
	if err := x.wait(x.connectDelay); err != nil {
		return err
	}
	x.connectDelay = min(2*x.connectDelay, connectDelayMax)
	return x.route()
}

// replaceNode routes the request again if its slot has another node by now.
func (x *delivery) replaceNode() error {
	previous, keyed := x.node, x.key != nil
	if !keyed || x.ring == x.transport.routes.Ring() {
		return errGivenUp
	}
	if err := x.route(); err != nil {
		return err
	}
	if x.node == previous {
		return errGivenUp
	}
	x.connectUntil = time.Time{}
	return nil
}

// wait waits for a newer ring, at most for a time.
func (x *delivery) wait(limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-x.ring.Superseded:
	case <-timer.C:
	case <-x.request.Context().Done():
		return context.Cause(x.request.Context())
	}
	return nil
}

// sendToProxy sends the request to a proxy, or returns the problem if there is none.
func (x *delivery) sendToProxy(problem *api.Problem) (*http.Response, error) {
	proxies := x.transport.config.Proxies
	for i := range proxies {
		if !x.body.isReplayable() {
			break
		}
		r, err := x.copyOf(x.request)
		if err != nil {
			return nil, err
		}
		base := x.transport.proxyURLs[x.transport.next.Add(1)%uint64(len(proxies))]
		if upstream.HasLogin(r.Header) { // all steps of a login go to one proxy
			base = x.transport.proxyURLs[i]
		}
		r.URL.Scheme, r.URL.Host = base.Scheme, base.Host
		if service := x.transport.config.Service; service != "" {
			r.Header.Set(api.HeaderService, service)
		}
		response, err := x.transport.logins.send(x.transport.proxies, r)
		if err == nil || x.request.Context().Err() != nil {
			return response, err
		}
		if dial, ok := errors.AsType[*net.OpError](err); !ok || dial.Op != "dial" {
			return nil, err
		}
	}
	return nil, problem
}

func (x *delivery) closeBody() {
	if x.request.Body != nil {
		_ = x.request.Body.Close()
	}
}
