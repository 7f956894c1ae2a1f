package explain

import (
	"bytes"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/sessions"
	"github.com/stead-io/stead/internal/shardkey"
)

// explainSession explains a request to a service with sessions. It returns nil if a former key rule decides.
func explainSession(view *ring.View, rules []api.KeyRule, request *wire.Request, keyed *shardkey.Request, sticky string) (*api.Explanation, error) {
	table, problem := sessions.NewTable(view)
	if problem != nil {
		return nil, fmt.Errorf("cannot read the setting sessions: %w", problem)
	}
	session, problem := table.Read(request, sessions.CookieName(sticky))
	if problem != nil {
		return nil, problem
	}
	if session.Kind == sessions.Untagged {
		if key, err := sessions.FormerKey(&view.Settings, rules, keyed, sticky); key != nil || err != nil {
			return nil, err
		}
	}
	if session.Kind != sessions.Tagged {
		return &api.Explanation{Why: fmt.Sprintf("the request has no tag (sessions=%s), so it goes to a node that is up, by weight", view.Settings.Sessions)}, nil
	}
	id := session.ID
	if end := bytes.IndexAny(id, "/?"); end >= 0 && table.Rule.Source == api.SessionInLocation {
		id = id[:end]
	}
	found := &api.Explanation{
		Rule: "sessions=" + string(view.Settings.Sessions), Session: &api.ExplainedSession{Tag: session.Tag.String(), ID: string(id)},
		Why: describeSession(session.Node, table.Rule),
	}
	found.Version = view.Table.Version
	if node := session.Node; node != nil {
		found.Session.Node = &api.LocationNode{ID: node.ID, Address: node.Address, Status: node.Status.String()}
	}
	return found, nil
}

// describeSession says what becomes of the requests of a session. node may be nil.
func describeSession(node *sessions.Node, rule api.SessionRule) string {
	ifGone := "requests get 404 session_gone"
	if rule.Source == api.SessionInCookie {
		ifGone = "the client gets a new node"
	}
	switch {
	case node == nil:
		return "no node of the ring has this tag: " + ifGone
	case node.IsGone():
		return fmt.Sprintf("the tag names %s, which is down and has on_down reset: %s", node.ID, ifGone)
	case node.Status == ring.StatusDown:
		return fmt.Sprintf("the tag names %s, which is down and has on_down wait: requests get 503 owner_down", node.ID)
	case node.Status == ring.StatusDraining:
		return fmt.Sprintf("the tag names %s, which keeps its sessions while it drains", node.ID)
	default:
		return fmt.Sprintf("the tag names %s", node.ID)
	}
}
