package forward

import (
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/sessions"
)

// sessionRoute is the way of a request in a service with sessions. It is empty in other services.
type sessionRoute struct {
	table  *sessions.Table
	pinned *sessions.Node // that the request's tag names; nil: the request has no such node
	failed []api.NodeID   // nodes that a new session leaves out
}

// findSession finds the node of the request's session, or one for a new session.
func (r *route) findSession() *api.Problem {
	session, problem := r.session.table.Read(r.client.head, r.handler.sticky.session.name)
	switch {
	case problem != nil:
		return problem
	case session.Kind == sessions.Untagged:
		return r.findByFormerRules()
	case session.Kind == sessions.New:
		return r.beginSession()
	case session.Node.IsGone():
		return r.leaveSession(session.Node)
	}
	r.goToSession(session.Node)
	r.session.pinned = session.Node
	if session.Node.Status == ring.StatusDown {
		return r.nodeIsDown()
	}
	return nil
}

// findByFormerRules routes what was issued before the setting. The response has the node's tag, so a cookie stays there from then on.
func (r *route) findByFormerRules() *api.Problem {
	key, err := sessions.FormerKey(&r.ring.View.Settings, r.ring.Rules, &r.keyRequest, r.handler.sticky.name)
	if problem, isProblem := errors.AsType[*api.Problem](err); isProblem {
		return problem
	}
	if key == nil {
		return r.beginSession()
	}
	return r.locate(key, false, r.client.started)
}

func (r *route) beginSession() *api.Problem {
	node := r.session.table.Choose(r.handler.nextNode.Add(1), r.session.failed)
	if node == nil {
		return r.noNodeUp()
	}
	r.goToSession(node)
	return nil
}

func (d *destination) goToSession(node *sessions.Node) {
	d.forgetSlot()
	d.node = node.Node
}

// leaveSession handles a tag whose node is down with on_down reset, or nil. Another proxy may have issued the tag by a newer ring, so the
// request first waits for the leader to confirm this one.
func (r *route) leaveSession(node *sessions.Node) *api.Problem {
	isConfirmed := r.handler.Leader.AwaitConfirmation(r.client.started, r.ring.Superseded, r.handler.aborted)
	switch {
	case r.ring != r.handler.Routes.Ring():
		return r.find()
	case node == nil && !isConfirmed:
		return api.NewProblem(api.CodeSessionUnknown, "no leader has confirmed ring %s, which lacks the session's node", r.ring.Version()).WithNext(askDoctor)
	case r.session.table.Rule.Source == api.SessionInCookie:
		return r.beginSession()
	default:
		return api.NewProblem(api.CodeSessionGone, "the session's node has left or is down in ring %s", r.ring.Version())
	}
}

// untag removes the session's tag from the head that a node gets.
func (r *route) untag(head []byte) []byte {
	if r.session.pinned == nil {
		return head
	}
	return r.session.table.Untag(head)
}

// tag adds the node's tag to the ids in the head of its response.
func (r *route) tag(head []byte) []byte {
	if r.session.table == nil {
		return head
	}
	return r.session.table.Tag(head, r.nodeTag(), r.client.head)
}

func (r *route) nodeTag() sessions.Tag {
	if r.session.pinned != nil {
		return r.session.pinned.Tag
	}
	return r.session.table.TagOf(r.node.ID)
}

func (r *route) hasSessionCookies() bool {
	return r.session.table != nil && r.session.table.Rule.Source == api.SessionInCookie
}

// appendSessionCookie appends the header lines for the client's cookie, unless that names the node already.
func (r *route) appendSessionCookie(dst []byte) []byte {
	if !r.hasSessionCookies() || r.session.pinned != nil {
		return dst
	}
	tag := r.nodeTag()
	return r.handler.sticky.session.appendCookie(dst, tag[:], forwarded.ClientUsesTLS(&r.client.head.Head, r.client.forwarding.peer))
}
