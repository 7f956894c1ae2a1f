package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/access"
)

// authenticator checks who sends a request, and whether they may.
type authenticator struct {
	identified bool // clients have certificates
	tokens     *access.Tokens
}

// disabled reports whether clients need no authentication.
func (d *authenticator) disabled() bool { return !d.identified && d.tokens == nil }

type callerKey struct{}

// callerOf returns the authenticated client; known is false if authentication is disabled.
func callerOf(r *http.Request) (caller transport.Identity, known bool) {
	caller, known = r.Context().Value(callerKey{}).(transport.Identity)
	return caller, known
}

// authorize returns the request with its client in the context, or the reason why it is refused. The rule is that of the endpoint
// that runs, whose method may not be the request's.
func (d *authenticator) authorize(at Endpoint, r *http.Request) (*http.Request, *api.Problem) {
	if d.disabled() && hasDamagedToken(r) {
		return nil, api.NewProblem(api.CodeUnauthenticated, "the token is incomplete, or has further characters")
	}
	isOpen := d.disabled() || !d.identified && access.BetweenMembers[at.Method+" "+at.Path]
	if _, isKept := keptTokenOf(r); isOpen && !isKept { // such a token has its limits in every cluster
		return r, nil
	}
	caller, problem := d.authenticate(r)
	if problem != nil {
		return nil, problem
	}
	problem = access.RuleOf(at.Method, at.Path).Check(caller, r.PathValue("id"))
	if problem != nil && caller == unconfirmed {
		problem = refuseForRole(at)
	}
	if problem != nil {
		return nil, problem
	}
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, caller)), nil
}

// authenticate returns the client of a request. If it has both a token and a certificate, the token counts. A member may
// forward a request for a client that it has authenticated itself.
func (d *authenticator) authenticate(r *http.Request) (transport.Identity, *api.Problem) {
	caller, certified := transport.PeerIdentity(r.TLS)
	_, isKept := keptTokenOf(r)
	isMember := certified && caller.Role == transport.RoleMember
	if isMember && !isKept {
		return forwardedCaller(r, caller)
	}
	if d.identified && !isMember {
		r.Header.Del(api.HeaderForwarded) // only members forward requests
	}
	r.Header.Del(api.HeaderCaller)
	token, shown := d.tokenOf(r)
	switch {
	case isKept:
		return unconfirmed, nil
	case shown:
		if holder, known := d.tokens.Lookup(token); known {
			return holder, nil
		}
		return caller, unauthenticated("this cluster does not know the token")
	case certified:
		return caller, nil
	case d.tokens == nil && r.Header.Get("Authorization") != "":
		return caller, unauthenticated("this cluster does not know the token")
	case d.tokens == nil:
		return caller, unauthenticated("a certificate is required")
	}
	return caller, unauthenticated("a token or a certificate is required")
}

// tokenOf returns the token that a request shows, if it is one for this member's token file.
func (d *authenticator) tokenOf(r *http.Request) (token string, shown bool) {
	if _, isKept := keptTokenOf(r); isKept {
		return "", false
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.TrimSpace(token), d.tokens != nil && strings.EqualFold(scheme, "Bearer")
}

// whileKnown returns a writer for the response to an authorized request. A stream ends when the client's token is revoked.
func (d *authenticator) whileKnown(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
	token, shown := d.tokenOf(r)
	if !shown {
		return w
	}
	return &tokenWriter{w, d.tokens, token}
}

// tokenWriter writes as long as a token is known.
type tokenWriter struct {
	http.ResponseWriter
	tokens *access.Tokens
	token  string
}

func (w *tokenWriter) Write(p []byte) (int, error) {
	if _, known := w.tokens.Lookup(w.token); !known {
		return 0, errRevoked
	}
	return w.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (w *tokenWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

var errRevoked = errors.New("the client's token was revoked")

// forwardedCaller returns the client that a member forwards a request for, or the member itself.
func forwardedCaller(r *http.Request, member transport.Identity) (transport.Identity, *api.Problem) {
	text := r.Header.Get(api.HeaderCaller)
	if text == "" {
		return member, nil
	}
	word, name, _ := strings.Cut(text, " ")
	role, err := transport.ParseRole(word)
	if err != nil || name == "" {
		return member, api.NewProblem(api.CodeInvalid, "it is not a role and a name").InField(api.HeaderCaller)
	}
	return transport.NewIdentity(role, name), nil
}

func unauthenticated(detail string) *api.Problem {
	return api.NewProblem(api.CodeUnauthenticated, "%s", detail).
		WithNext("give --token-file or STEAD_TOKEN, or a certificate with --tls-cert and --tls-key")
}

const whoamiPath = "/v1/whoami"

func (d *authenticator) routes() []route {
	return []route{{"GET", whoamiPath, anyMember, showCaller}}
}

// showCaller answers GET /v1/whoami.
func showCaller(w http.ResponseWriter, r *http.Request) error {
	caller, known := callerOf(r)
	if !known {
		caller = transport.Identity{Role: transport.RoleOperator, Name: anonymous}
	}
	return writeJSON(w, http.StatusOK, api.Whoami{
		Role: string(caller.Role), Name: caller.Name, Authenticated: known, MayChange: caller.Role == transport.RoleOperator,
	})
}

// wrap authorizes requests to a handler that is not in the table of routes.
func (d *authenticator) wrap(path string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authorized, problem := d.authorize(Endpoint{http.MethodGet, path}, r)
		if problem != nil {
			writeProblem(w, problem)
			return
		}
		next.ServeHTTP(w, authorized)
	})
}

// writeProblem responds with a problem. If authentication is missing, it adds the header that says how to authenticate.
func writeProblem(w http.ResponseWriter, problem *api.Problem) {
	if problem.Code == api.CodeUnauthenticated {
		w.Header().Set("WWW-Authenticate", `Bearer realm="stead"`)
	}
	problem.WriteTo(w)
}

// checkSelf refuses a client that sends a request in the name of another with the same role.
func checkSelf(r *http.Request, role transport.Role, name string) *api.Problem {
	caller, known := callerOf(r)
	if !known {
		return nil
	}
	return access.CheckSelf(caller, role, name)
}
