// Package explain says to which node a request would go, and why: the rule that finds its key, the slot of the key, and the node that
// holds the slot. The request is parsed as in a proxy. The package is pure.
package explain

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
)

// Explain applies the rules and the table of a ring to a request. cookie is the one in which the proxies store the keys of clients
// without one.
func Explain(view *ring.View, request *wire.Request, body []byte, cookie string) (found api.Explanation, err error) {
	return WithHostKey(view, request, body, cookie, "")
}

// WithHostKey is Explain for a request whose host is listed for a key, which is percent-encoded. "": it is not.
func WithHostKey(view *ring.View, request *wire.Request, body []byte, cookie, hostKey string) (found api.Explanation, err error) {
	cookie = shardkey.StickyCookie(cookie, view.Settings)
	rules, problem := view.Settings.KeyRules()
	if problem != nil {
		return found, fmt.Errorf("cannot read the cluster's key rules: %w", problem)
	}
	if view.Settings.IsStateless() {
		return api.Explanation{Why: "the service is stateless, so the request goes to a node with few requests in progress"}, nil
	}
	if view.Settings.Cache && api.IsPurge(string(request.Method)) {
		return api.Explanation{Why: "in a cluster of caches, a " + string(request.Method) + " goes to every node that is not down"}, nil
	}
	listed, _ := api.DecodeKey(hostKey)
	keyed := &shardkey.Request{Target: request.Target, Headers: headFields(request.Fields), Length: request.Length, Body: body, HostKey: listed}
	if !view.Settings.HasSessions() {
		return explainKey(view, rules, request, keyed, cookie)
	}
	session, err := explainSession(view, rules[:len(view.Settings.Keys)], request, keyed, cookie)
	if session != nil || err != nil {
		return *cmp.Or(session, &found), err
	}
	found, err = explainKey(view, rules, request, keyed, cookie)
	found.Why = "the request has no tag, so the former rules apply: " + found.Why
	return found, err
}

// explainKey explains a request by the key rules, which include the sticky cookie.
func explainKey(view *ring.View, rules []api.KeyRule, request *wire.Request, keyed *shardkey.Request, cookie string) (found api.Explanation, _ error) {
	headers := headFields(request.Fields)
	key, rule, err := shardkey.Extract(rules[:len(view.Settings.Keys)], keyed)
	by := fmt.Sprintf("rule %d of %d", rule+1, len(rules))
	switch {
	case rule == shardkey.RuleOfHost:
		found.Rule, by = "listed host", "the table of hosts"
	case err == nil && rule < len(view.Settings.Keys):
		found.Rule = view.Settings.Keys[rule]
	case err == nil:
		found.Rule, by = shardkey.AlarmsRule, "the query of a request for alarms"
	case err != shardkey.ErrNoKey && err != shardkey.ErrNoAlarmsKey:
		return found, err
	case view.Settings.NoKey == api.NoKeySticky:
		key, _ = shardkey.StickyKey(cookie, headers)
		found.Rule, by = string(api.KeyFromCookie)+":"+cookie, fmt.Sprintf("rule %d of %d", len(rules), len(rules))
	}
	isPreflight := request.Length == 0 && api.IsPreflight(string(request.Method), headers.has) && view.Settings.PassesPreflights()
	if key == nil && isPreflight && view.Settings.NoKey != api.NoKeySticky && view.Settings.NoKey != api.NoKeyAny && err == shardkey.ErrNoKey {
		return api.Explanation{Why: "no rule applies, and a browser's preflight goes to any node that is up"}, nil
	}
	if key == nil {
		return explainKeyless(view.Settings.ForKeyless(), cookie, err)
	}
	found.Location = view.Location(key)
	falls := "its hash falls in"
	if found.Group != "" {
		falls = "its hash falls in " + found.Group + ", and that group has"
	}
	found.Why = fmt.Sprintf("%s names the key, %s slot %d of %d, ", by, falls, found.Slot, view.Table.Bits.Slots()) + describe(found.Location)
	if view.Settings.Cache && len(found.Replicas) > 0 {
		found.Why += "; another cache gets the request if that one fails or is swamped, or if the key is hot"
	}
	return found, nil
}

// Parse parses the head of a request as a proxy does. length is that of the body.
func Parse(method, target string, headers []string, length int) (*wire.Request, error) {
	var head bytes.Buffer
	fmt.Fprintf(&head, "%s %s HTTP/1.1\r\n", method, target)
	hasHost := false
	for i, line := range headers {
		name, _, found := strings.Cut(line, ":")
		if !found {
			return nil, api.NewProblem(api.CodeInvalid, "header %q is not NAME: VALUE", api.Truncate(line)).InField(fmt.Sprintf("headers[%d]", i))
		}
		hasHost = hasHost || strings.EqualFold(name, "Host")
		fmt.Fprintf(&head, "%s\r\n", line)
	}
	if !hasHost {
		fmt.Fprintf(&head, "Host: %s\r\n", hostOf(target))
	}
	if length > 0 {
		fmt.Fprintf(&head, "Content-Length: %d\r\n", length)
	}
	head.WriteString("\r\n")
	request := &wire.Request{}
	if err := request.Parse(head.Bytes()); err != nil {
		return nil, api.NewProblem(api.CodeBadRequest, "%v", err)
	}
	return request, nil
}

// hostOf returns the Host header for a target. For a path it can be any name.
func hostOf(target string) string {
	if _, behind, absolute := strings.Cut(target, "://"); absolute && !strings.HasPrefix(target, "/") {
		host, _, _ := strings.Cut(behind, "/")
		host, _, _ = strings.Cut(host, "?")
		return host
	}
	return "stead"
}

// headFields shows a parsed head to the key rules.
type headFields []wire.Field

func (f headFields) Len() int                      { return len(f) }
func (f headFields) At(i int) (name, value []byte) { return f[i].Name, f[i].Value }

func (f headFields) has(name string) bool {
	return slices.ContainsFunc(f, func(field wire.Field) bool { return wire.EqualFold(field.Name, name) })
}

// explainKeyless says what becomes of a request without a key. It returns the error if proxies refuse the request.
func explainKeyless(noKey api.NoKey, cookie string, err error) (found api.Explanation, _ error) {
	switch {
	case noKey == api.NoKeyAny && err == shardkey.ErrNoKey:
		found.Why = "no rule applies, and the cluster sends such requests to any node that is up (no-key=any)"
	case noKey == api.NoKeyNew && err == shardkey.ErrNoKey:
		found.Why = "no rule applies, and the cluster gives each such request a random key (no-key=new)"
	case noKey == api.NoKeySticky:
		found.Why = "no rule applies, and the cluster gives such clients a key of their own, in the cookie " + cookie + " (no-key=sticky)"
	default:
		return found, err
	}
	return found, nil
}

// describe says what becomes of requests for a location.
func describe(location api.Location) string {
	if len(location.Replicas) == 0 {
		return "which no node holds: requests answer 503 slot_unassigned"
	}
	primary := location.Replicas[0]
	held := fmt.Sprintf("which %s holds since epoch %d", primary.ID, location.Epoch)
	if primary.Status == ring.StatusDown.String() {
		return held + "; it is down: requests answer 503 owner_down"
	}
	return held
}
