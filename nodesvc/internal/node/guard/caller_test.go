package guard

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// TestCheckCaller checks which roles may send requests to the service.
func TestCheckCaller(t *testing.T) {
	f := func(state *tls.ConnectionState, allowed bool) {
		t.Helper()
		problem := (&Guard{Trusts: transport.Security{}.Trusts}).checkCaller(&http.Request{TLS: state})
		if (problem == nil) != allowed || problem != nil && problem.Code != api.CodeForbidden {
			t.Errorf("%v, allowed %v", problem, allowed)
		}
	}
	certified := func(role transport.Role) *tls.ConnectionState {
		leaf := &x509.Certificate{Subject: pkix.Name{Organization: []string{role.Organization()}, CommonName: "x"}}
		return &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}, VerifiedChains: [][]*x509.Certificate{{leaf}}}
	}
	f(nil, true) // without TLS the caller is not known
	f(&tls.ConnectionState{}, false)
	f(certified(transport.RoleProxy), true)
	f(certified(transport.RoleNode), true)
	f(certified(transport.RoleOperator), true)
	f(certified(transport.RoleReader), false)
	f(certified(transport.RoleMember), false)
}
