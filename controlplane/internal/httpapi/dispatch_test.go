package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/testkit/fakelog"
)

// twoServices has the first service kv, and the service shop.
type twoServices struct{ first, added *Server }

func (s *twoServices) Added() []*Server { return []*Server{s.added} }
func (s *twoServices) Cluster() *fsm.Cluster {
	return fsm.NewCluster(s.first.replica.State(), s.added.replica.State())
}

func TestNodeIsOfOneService(t *testing.T) {
	both, founding := &twoServices{}, fakelog.Founding()
	config := Config{Control: controlOf(newFakeControl(t, 1)), Services: both, Identified: true, Logger: slog.New(slog.DiscardHandler)}
	both.first = New(config)
	founding.Cluster, founding.Settings.Service, founding.Settings.Added = "ffeeddccbbaa99887766554433221100", "shop", true
	config.Control, config.First = controlOf(&fakeControl{log: fakelog.New(t, founding)}), both.first
	both.added = New(config)
	f := func(caller transport.Identity, prefix string, want int) {
		t.Helper()
		subject := pkix.Name{CommonName: caller.Name, Organization: []string{caller.Role.Organization()}, OrganizationalUnit: caller.Units()}
		chain := []*x509.Certificate{{Subject: subject}}
		r, w := httptest.NewRequest(http.MethodGet, prefix+"/v1/ring", nil), httptest.NewRecorder()
		r.TLS = &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
		if both.first.HTTP().Handler.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%s gets %d from %s/v1/ring, not %d: %.200s", caller, w.Code, prefix, want, w.Body)
		}
	}
	for name, service := range map[string]string{"n1": "kv", "kv/n1": "kv", "shop/n1": "shop", "gone/n1": ""} {
		for prefix, meant := range map[string]string{"": "kv", "/services/kv": "kv", "/services/shop": "shop"} {
			f(transport.NewIdentity(transport.RoleNode, name), prefix, map[bool]int{true: http.StatusOK, false: http.StatusForbidden}[service == meant])
		}
	}
	f(transport.Identity{Role: transport.RoleProxy, Name: "p1"}, "/services/shop", http.StatusOK)
}
