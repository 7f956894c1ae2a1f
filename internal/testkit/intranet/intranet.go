// Package intranet is a service that logs connections in, as NTLM does, and its clients.
//
// A login has two steps on one connection: "NTLM hello" gets a challenge, and "NTLM NAME" logs NAME in. Every later request on that
// connection is that user's. The service responds with the user's name, or with 401.
package intranet

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// Stranger is what Visitor.Ask returns after a 401.
const Stranger = "401 Unauthorized"

// Service is an http.Handler. Its server needs Attach.
type Service struct {
	// Challenge is the field WWW-Authenticate for strangers. With an empty one, their connections stay in the pools.
	Challenge string

	sessions sync.Map // *session by net.Conn
	logins   atomic.Int32
}

// session is the state of one connection.
type session struct {
	mu           sync.Mutex
	isChallenged bool
	user         string
}

type sessionKey struct{}

// Attach lets the service see the connections of its server.
func (s *Service) Attach(server *http.Server) {
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		state := new(session)
		s.sessions.Store(conn, state)
		return context.WithValue(ctx, sessionKey{}, state)
	}
	server.ConnState = func(conn net.Conn, state http.ConnState) {
		if state != http.StateClosed {
			return
		}
		if ended, found := s.sessions.LoadAndDelete(conn); found && ended.(*session).hasBegun() {
			s.logins.Add(-1)
		}
	}
}

func (s *session) hasBegun() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isChallenged
}

// AwaitLogins waits until so many open connections have begun a login.
func (s *Service) AwaitLogins(t testing.TB, count int32) {
	t.Helper()
	wait.For(t, "the number of connections with a login", func() bool { return s.logins.Load() == count })
}

// ServeHTTP implements http.Handler.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/me" { // such as a health check
		return
	}
	state := r.Context().Value(sessionKey{}).(*session)
	state.mu.Lock()
	defer state.mu.Unlock()
	challenge := s.Challenge
	switch token, isLogin := strings.CutPrefix(r.Header.Get("Authorization"), "NTLM "); {
	case isLogin && token == "hello":
		if !state.isChallenged {
			s.logins.Add(1)
		}
		state.isChallenged, state.user, challenge = true, "", "NTLM challenge"
	case isLogin && state.isChallenged:
		state.user = token
	}
	if state.user != "" {
		_, _ = io.WriteString(w, state.user)
		return
	}
	if challenge != "" {
		w.Header().Set("WWW-Authenticate", challenge)
	}
	http.Error(w, "log in", http.StatusUnauthorized)
}

// Visitor is a client of the service.
type Visitor struct {
	T         testing.TB
	Transport http.RoundTripper
	URL       string
}

// NewVisitor returns a client that sends all requests over one connection of its own.
func NewVisitor(t testing.TB, address string) Visitor {
	t.Helper()
	conn, err := new(http.Transport).NewClientConn(t.Context(), "http", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return Visitor{T: t, Transport: conn, URL: "http://" + address}
}

// Leave closes the connection of NewVisitor.
func (v Visitor) Leave() { _ = v.Transport.(io.Closer).Close() }

// Ask sends a request with header lines. It returns the name of the user, or a status other than 200.
func (v Visitor) Ask(lines ...string) string {
	v.T.Helper()
	request, err := http.NewRequestWithContext(v.T.Context(), http.MethodGet, v.URL+"/me", nil)
	if err != nil {
		v.T.Fatal(err)
	}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		request.Header.Add(name, value)
	}
	response, err := v.Transport.RoundTrip(request)
	if err != nil {
		v.T.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		v.T.Fatal(err)
	}
	if response.StatusCode != http.StatusOK {
		return response.Status
	}
	return string(body)
}

// Expect fails the test unless Ask returns want.
func (v Visitor) Expect(want string, lines ...string) {
	v.T.Helper()
	if got := v.Ask(lines...); got != want {
		v.T.Errorf("%q: the client is %q, want %q", lines, got, want)
	}
}

// LogIn takes both steps, and fails the test unless they succeed.
func (v Visitor) LogIn(user string, lines ...string) {
	v.T.Helper()
	v.Expect(Stranger, append([]string{"Authorization: NTLM hello"}, lines...)...)
	v.Expect(user, append([]string{"Authorization: NTLM " + user}, lines...)...)
}
