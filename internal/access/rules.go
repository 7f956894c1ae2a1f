// Package access decides which client may send which request to the control API. It owns the table of the roles that each
// request needs, and the tokens of people and processes without a certificate.
//
// It does not handle HTTP or certificates: a client's identity comes from package transport or from a token. Its invariants:
// everyone who is authenticated may read, except applications that only use the service or manage tenants; everything else is for operators, unless the table
// says otherwise; and
// no log or error contains a token.
package access

import (
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// AnyName is the name in a token that is valid for every node, or every proxy, and in a certificate for every proxy.
const AnyName = transport.AnyName

// Rule says who may send a request.
type Rule struct {
	// Roles may send the request for any node, proxy or member.
	Roles []transport.Role
	// Self is a role that may send the request only about itself.
	Self transport.Role
}

var (
	operators = []transport.Role{transport.RoleOperator}
	readers   = []transport.Role{transport.RoleMember, transport.RoleProxy, transport.RoleNode, transport.RoleOperator, transport.RoleReader}
	allRoles  = transport.Roles
)

// Exceptions are the requests that do not follow the general rule (see RuleOf), by method and path. If the path does not say which
// node, proxy or member the request is about, the handler calls CheckSelf.
var Exceptions = map[string]Rule{
	"GET /v1/ring":                 {Roles: allRoles},
	"GET /v1/whoami":               {Roles: allRoles},
	"POST /v1/nodes":               {Roles: operators, Self: transport.RoleNode},
	"POST /v1/nodes/{id}/beat":     {Roles: operators, Self: transport.RoleNode},
	"POST /v1/nodes/{id}/report":   {Roles: operators, Self: transport.RoleNode},
	"POST /v1/nodes/{id}/slots":    {Roles: operators, Self: transport.RoleNode},
	"GET /v1/snapshot":             {Roles: operators}, // it holds the hash key
	"POST /v1/nodes/{id}/drain":    {Roles: operators, Self: transport.RoleNode},
	"DELETE /v1/nodes/{id}":        {Roles: operators, Self: transport.RoleNode},
	"POST /v1/ring/explain":        {Roles: readers},           // it changes nothing
	"POST /v1/slots/cas":           {Self: transport.RoleNode}, // only the slot's primary decides on its configuration
	"POST /v1/proxies/{id}/beat":   {Roles: operators, Self: transport.RoleProxy},
	"POST /v1/proxies/{id}/purges": {Roles: operators, Self: transport.RoleProxy},
	"POST /v1/peers":               {Self: transport.RoleMember},

	"POST /v1/leader/check": {Roles: readers}, // the doctor sends it

	"GET /v1/keys":      {Roles: operators},
	"GET /v1/keys/show": {Roles: operators},
	"GET /v1/keys/logs": {Roles: operators},
	"GET /v1/keys/pins": {Roles: operators},

	"GET /v1/keys/usage":    {Roles: operators},
	"GET /v1/keys/releases": {Roles: operators}, // it has keys, and the output of their programs

	"POST /v1/proxies/{id}/addresses": {Self: transport.RoleProxy}, // operators could take an address from its holder

	"GET /v1/keys/limits":             {Roles: operators},
	"GET /v1/nodes/{id}/restrictions": {Roles: operators, Self: transport.RoleNode},

	"POST /v1/nodes/{id}/suspects": {Roles: operators, Self: transport.RoleNode},
	"POST /v1/nodes/{id}/erasures": {Roles: operators, Self: transport.RoleNode},

	"GET /v1/archive/history": {Roles: operators},
	"POST /v1/archive/check":  {Roles: readers},                             // the doctor sends it
	"GET /v1/keys/erased":     {Roles: operators, Self: transport.RoleNode}, // with the hash key, a guess finds a key

	"POST /v1/nodes/{id}/archive/term":    {Roles: operators, Self: transport.RoleNode},
	"POST /v1/nodes/{id}/archive/commit":  {Roles: operators, Self: transport.RoleNode},
	"GET /v1/nodes/{id}/archive/snapshot": {Roles: operators, Self: transport.RoleNode}, // see fsm.State.ForArchive

	"GET /v1/domains":              {Roles: operators},
	"GET /v1/proxies/{id}/domains": {Roles: operators, Self: transport.RoleProxy}, // a proxy may have an operator's token
	"POST /v1/nodes/{id}/lives":    {Roles: operators, Self: transport.RoleNode},

	"GET /v1/jobs/{id}/failures": {Roles: operators}, // it has keys and responses

	"GET /v1/tokens": {Roles: operators},

	"GET /v1/programs":             {Roles: operators}, // a command may have a password
	"POST /v1/nodes/{id}/releases": {Roles: operators, Self: transport.RoleNode},
}

// BetweenMembers are the requests that members send to each other. Members have no tokens, so without certificates these requests
// need no authentication.
var BetweenMembers = map[string]bool{"POST /v1/peers": true, "GET /v1/roster": true}

// RuleOf returns the rule of a request. Unless it is an exception, all roles but clients may read, and operators may do everything else.
// The role tenants may send only tokens.Routes. HEAD has the rule of GET.
func RuleOf(method, path string) Rule {
	if method == "HEAD" {
		method = "GET"
	}
	return listedRule(method, path).withTenants(method, path)
}

func listedRule(method, path string) Rule {
	if rule, found := Exceptions[method+" "+path]; found {
		return rule
	}
	if method == "GET" {
		return Rule{Roles: readers}
	}
	return Rule{Roles: operators}
}

// Check refuses a client that the rule does not allow. about is the node, proxy or member in the request's path, if any.
func (r Rule) Check(caller transport.Identity, about string) *api.Problem {
	if slices.Contains(r.Roles, caller.Role) {
		return nil
	}
	if caller.Role == r.Self {
		if about == "" {
			return nil
		}
		return CheckSelf(caller, r.Self, about)
	}
	return api.NewProblem(api.CodeForbidden, "%s cannot do this: it needs the role %s", caller, r.needed())
}

func (r Rule) needed() string {
	var words []string
	for _, role := range r.Roles {
		words = append(words, string(role))
	}
	if r.Self != "" {
		words = append(words, string(r.Self))
	}
	return strings.Join(words, " or ")
}

// CheckSelf refuses a client of the given role whose request is about another node, proxy or member than itself. Clients of other
// roles pass, because the rule has already allowed them.
func CheckSelf(caller transport.Identity, role transport.Role, about string) *api.Problem {
	if caller.Role != role || caller.Name == about || caller.Name == AnyName {
		return nil
	}
	return api.NewProblem(api.CodeForbidden, "%s may not send this for %s %s", caller, role, api.Truncate(about))
}
