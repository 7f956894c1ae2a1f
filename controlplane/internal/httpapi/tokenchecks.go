package httpapi

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/tokens"
)

// tokenCheck refuses a request that asks for more than a token allows.
type tokenCheck func(*tokenScope, *http.Request) *api.Problem

// tokenChecks has the check of each of tokens.Routes. A route without one is refused. The handlers of reads also filter their responses.
var tokenChecks = map[string]tokenCheck{
	"GET /v1/whoami": allowAny,

	"POST /v1/keys/create":  checkBody((*tokenScope).checkCreation),
	"POST /v1/keys/suspend": checkBody((*tokenScope).checkSuspension),
	"POST /v1/keys/resume":  checkBody((*tokenScope).checkResume),
	"POST /v1/keys/limits":  checkBody((*tokenScope).checkLimits),
	"POST /v1/keys/delete":  checkBody((*tokenScope).checkDeletion),

	"GET /v1/keys":           allowAny,
	"GET /v1/keys/show":      (*tokenScope).checkQueriedKey,
	"GET /v1/keys/usage":     (*tokenScope).checkQueriedKey,
	"GET /v1/keys/limits":    (*tokenScope).checkQueriedKey,
	"GET /v1/keys/suspended": allowAny,

	"GET /v1/domains":         allowAny,
	"POST /v1/domains/add":    checkBody((*tokenScope).checkHost),
	"POST /v1/domains/remove": allowAny, // only the state machine knows whose the host is when it is removed
}

func (s *tokenScope) checkRequest(at Endpoint, r *http.Request) *api.Problem {
	check, found := tokenChecks[at.Method+" "+at.Path]
	if !found {
		return s.forbid("send this request")
	}
	return check(s, r)
}

func allowAny(*tokenScope, *http.Request) *api.Problem { return nil }

// checkBody decodes the body as the route's handler does, and leaves it for the handler.
func checkBody[Body any](check func(*tokenScope, Body) *api.Problem) tokenCheck {
	return func(s *tokenScope, r *http.Request) *api.Problem {
		content, problem := textBody(r)
		if problem != nil {
			return problem
		}
		r.Body = io.NopCloser(bytes.NewReader(content))
		var body Body
		if problem := api.DecodeStrict(content, &body); problem != nil { // valid JSON is the same when the handler decodes the text again
			return problem
		}
		return check(s, body)
	}
}

func (s *tokenScope) checkCreation(creation api.KeyCreation) *api.Problem {
	_, problem := creation.Decode()
	if problem = cmp.Or(problem, s.checkKey(creation.Key)); problem != nil {
		return problem
	}
	if creation.Program != "" && !slices.Contains(s.Programs, creation.Program) {
		return s.forbid("choose the program %s", api.Truncate(creation.Program)).InField("program")
	}
	for _, name := range api.VariableNames(creation.Env) {
		if !slices.Contains(s.Variables, name) {
			return s.forbid("set the variable %s", api.Truncate(name)).InField("env")
		}
	}
	if slices.ContainsFunc(creation.Hosts, s.isInZone) {
		return s.forbid("add a name of the members' DNS zone").InField("hosts")
	}
	return nil
}

func (s *tokenScope) checkSuspension(suspension api.KeySuspension) *api.Problem {
	return s.checkKey(suspension.Key)
}

func (s *tokenScope) checkResume(resume api.KeyResume) *api.Problem {
	if resume.All {
		return s.forbid("resume all keys at once").InField("all")
	}
	return s.checkKey(resume.Key)
}

func (s *tokenScope) checkLimits(change api.LimitChange) *api.Problem {
	if change.Default {
		return s.forbid("change the default limits").InField("default")
	}
	return s.checkKey(change.Key)
}

func (s *tokenScope) checkDeletion(deletion api.KeyDelete) *api.Problem {
	return s.checkKey(deletion.Key)
}

// checkHost leaves it to the state machine whether the host is free.
func (s *tokenScope) checkHost(add api.DomainAdd) *api.Problem {
	switch {
	case add.API:
		return s.forbid("lead a host to the control API").InField("api")
	case s.isInZone(add.Host):
		return s.forbid("add a name of the members' DNS zone").InField("host")
	case add.Force:
		return s.forbid("force a host").InField("force")
	case add.SkipDNSCheck: // orders that fail count against the whole cluster's limits at the CA
		return s.forbid("skip the check of DNS").InField("skip_dns_check")
	}
	return s.checkKey(add.Key)
}

// isInZone reports whether a host, as people type it, is one of the cluster's own names. The handlers refuse one that cannot be parsed.
func (s *tokenScope) isInZone(typed string) bool {
	host, _ := domains.ParseHost(typed)
	return s.zone != "" && strings.HasSuffix("."+host, "."+s.zone)
}

// checkQueriedKey checks the key in the query, if there is one.
func (s *tokenScope) checkQueriedKey(r *http.Request) *api.Problem {
	query := r.URL.Query()
	if !query.Has("key") && !query.Has("key_hex") {
		return nil
	}
	key, problem := api.LookupKey(query)
	if problem != nil {
		return problem
	}
	return s.checkKey(api.EncodeKey(key))
}

// checkKey checks an encoded key.
func (s *tokenScope) checkKey(key string) *api.Problem {
	if key == "" {
		return api.NewProblem(api.CodeInvalid, "it is required").InField("key")
	}
	if !tokens.Covers(s.Prefix, key) {
		return s.forbid("use keys that do not begin with %s", api.Truncate(s.Prefix)).InField("key")
	}
	return nil
}

func (s *tokenScope) forbid(format string, args ...any) *api.Problem {
	return api.NewProblem(api.CodeForbidden, "token %s cannot "+format, append([]any{s.Name}, args...)...)
}
