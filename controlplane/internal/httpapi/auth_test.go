package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/access"
	"github.com/stead-io/stead/tests/wait"
)

// TestRulesNameRoutes: a misspelt path in the table of rules would leave the request to operators only.
func TestRulesNameRoutes(t *testing.T) {
	known := make(map[string]bool)
	for _, endpoint := range Endpoints() {
		known[endpoint.Method+" "+endpoint.Path] = true
	}
	for request := range access.Exceptions {
		if !known[request] {
			t.Errorf("there is no %s", request)
		}
	}
	for request := range access.BetweenMembers {
		if !known[request] {
			t.Errorf("there is no %s", request)
		}
	}
}

// certified returns the TLS state of a request whose certificate was verified.
func certified(role transport.Role, name string) *tls.ConnectionState {
	leaf := &x509.Certificate{Subject: pkix.Name{Organization: []string{role.Organization()}, CommonName: name}}
	return &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}, VerifiedChains: [][]*x509.Certificate{{leaf}}}
}

func TestAuthorize(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("operator ann ann-0123456789abcdef\nnode * any-0123456789abcdef\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, err := access.LoadTokens(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	var (
		open     = &authenticator{}
		byToken  = &authenticator{tokens: tokens}
		byCert   = &authenticator{identified: true}
		byEither = &authenticator{identified: true, tokens: tokens}
	)
	const drain = "/v1/nodes/{id}/drain"
	f := func(d *authenticator, path string, state *tls.ConnectionState, headers, want string) {
		t.Helper()
		r := httptest.NewRequest(http.MethodPost, "/", nil)
		if strings.Contains(path, "{id}") {
			r.SetPathValue("id", "n1")
		}
		r.TLS = state
		for line := range strings.SplitSeq(headers, "|") {
			name, value, _ := strings.Cut(line, ": ")
			r.Header.Set(name, value)
		}
		got := ""
		if authorized, problem := d.authorize(Endpoint{http.MethodPost, path}, r); problem != nil {
			got = string(problem.Code)
		} else {
			got = actor(authorized)
		}
		if got != want {
			t.Errorf("%s with %q: %q, want %q", path, headers, got, want)
		}
	}
	f(open, drain, nil, "", "anonymous")
	f(open, drain, nil, "Stead-Actor: me\x01(x)|Stead-Caller: operator eve|Authorization: Bearer x", "me?(x)")
	f(byToken, drain, nil, "", "unauthenticated")
	f(byToken, drain, nil, "Authorization: Basic ann-0123456789abcdef", "unauthenticated")
	f(byToken, drain, nil, "Authorization: bearer ann-0123456789abcdef", "operator ann")
	f(byToken, drain, nil, "Authorization: Bearer any-0123456789abcdef|Stead-Actor: node n1", "node * (node n1)")
	f(byToken, drain, nil, "Stead-Caller: operator eve", "unauthenticated")
	f(byToken, "/v1/peers", nil, "", "anonymous")
	f(byToken, drain, nil, "Authorization: Bearer ann-0123456789abcdef|Stead-Actor: x) operator eve (", "operator ann (x? operator eve ?)")
	f(byToken, drain, nil, "Authorization: Bearer ann-0123456789abcdef|Stead-Actor: ann", "operator ann")
	f(byCert, drain, nil, "", "unauthenticated")
	f(byCert, drain, certified(transport.RoleOperator, "ann"), "", "operator ann")
	f(byCert, drain, certified(transport.RoleOperator, "ann"), "Authorization: Bearer unknown", "operator ann")
	f(byCert, drain, certified(transport.RoleNode, "n1"), "Stead-Actor: node n1", "node n1")
	f(byCert, drain, certified(transport.RoleNode, "n2"), "", "forbidden")
	f(byCert, drain, certified(transport.RoleNode, "n2"), "Stead-Caller: operator eve", "forbidden")
	f(byCert, drain, certified(transport.RoleMember, "c1"), "", "forbidden")
	f(byCert, drain, certified(transport.RoleMember, "c1"), "Stead-Caller: operator ann|Stead-Actor: bot", "operator ann (bot)")
	f(byCert, drain, certified(transport.RoleMember, "c1"), "Stead-Caller: node n2", "forbidden")
	f(byCert, drain, certified(transport.RoleMember, "c1"), "Stead-Caller: king ann", "invalid")
	f(byCert, "/v1/peers", certified(transport.RoleMember, "c1"), "", "member c1")
	f(byCert, "/v1/peers", certified(transport.RoleOperator, "ann"), "", "forbidden")
	f(byEither, drain, certified(transport.RoleReader, "bob"), "Authorization: Bearer ann-0123456789abcdef", "operator ann")
	f(byEither, drain, certified(transport.RoleOperator, "ann"), "Authorization: Bearer unknown", "unauthenticated")
	f(byEither, drain, nil, "Authorization: Bearer ann-0123456789abcdef", "operator ann")
	f(byEither, drain, nil, "", "unauthenticated")
	f(byEither, "/v1/peers", nil, "", "unauthenticated")
}

// TestRevokedToken: a stream ends when the file no longer has the client's token.
func TestRevokedToken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	write := func(lines string) {
		if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("reader bob bob-0123456789abcdef\n")
	tokens, err := access.LoadTokens(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest(http.MethodGet, "/v1/events", nil)
	r.Header.Set("Authorization", "Bearer bob-0123456789abcdef")
	w := (&authenticator{tokens: tokens}).whileKnown(httptest.NewRecorder(), r)
	if _, err := io.WriteString(w, ": alive\n\n"); err != nil {
		t.Fatal(err)
	}
	write("reader ann ann-0123456789abcdef\n")
	wait.For(t, "the stream to end", func() bool {
		_, err := io.WriteString(w, ": alive\n\n")
		return err != nil
	})
}

// TestOnlyMembersForward: the header that marks a forwarded request is removed from the requests of other clients.
func TestOnlyMembersForward(t *testing.T) {
	f := func(state *tls.ConnectionState, want string) {
		t.Helper()
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.TLS = state
		r.Header.Set(api.HeaderForwarded, "c1")
		authorized, problem := (&authenticator{identified: true}).authorize(Endpoint{http.MethodGet, "/v1/nodes"}, r)
		if problem != nil {
			t.Fatal(problem)
		}
		if got := authorized.Header.Get(api.HeaderForwarded); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(certified(transport.RoleMember, "c1"), "c1")
	f(certified(transport.RoleNode, "n1"), "")
}

// TestEveryRouteMethodAndRole: whatever the method, a handler runs only for the roles of its route.
func TestEveryRouteMethodAndRole(t *testing.T) {
	s := New(Config{Control: controlOf(newFakeControl(t, 1)), Identified: true, Logger: slog.New(slog.DiscardHandler)})
	var ran Endpoint
	known := make(map[Endpoint]bool)
	for i, route := range s.routes {
		at := Endpoint{route.method, route.path}
		known[at], s.routes[i].at = true, anyMember
		s.routes[i].handle = func(http.ResponseWriter, *http.Request) error { ran = at; return nil }
	}
	handler, wildcards := s.ownHandler(), regexp.MustCompile(`{\w+}`)
	f := func(method, path string, caller transport.Identity) {
		t.Helper()
		r, w := httptest.NewRequest(method, wildcards.ReplaceAllString(path, "n1"), nil), httptest.NewRecorder()
		if caller.Role != "" {
			r.TLS = certified(caller.Role, caller.Name)
		}
		at := Endpoint{strings.Replace(method, http.MethodHead, http.MethodGet, 1), path}
		rule, want, wantRan := access.RuleOf(at.Method, path), http.StatusForbidden, Endpoint{}
		switch {
		case !known[at]:
			want = http.StatusMethodNotAllowed
		case caller.Role == "":
			want = http.StatusUnauthorized
		case slices.Contains(rule.Roles, caller.Role), caller.Role == rule.Self && (caller.Name == "n1" || !strings.Contains(path, "{id}")):
			want, wantRan = http.StatusOK, at
		}
		ran = Endpoint{}
		if handler.ServeHTTP(w, r); w.Code != want || ran != wantRan {
			t.Errorf("%s %s by %q: %d, want %d; ran %v", method, path, caller, w.Code, want, ran)
		}
	}
	for at := range known {
		for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "get", "QUERY"} {
			f(method, at.Path, transport.Identity{})
			for _, role := range transport.Roles {
				f(method, at.Path, transport.Identity{Role: role, Name: "n1"})
				f(method, at.Path, transport.Identity{Role: role, Name: "other"})
			}
		}
	}
}
