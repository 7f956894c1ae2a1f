package issuer

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/tests/acme"
	testauthority "github.com/stead-io/stead/tests/authority"
)

// issued returns a scene in which shop has its first certificate.
func issued(t *testing.T) *scene {
	s := newScene(t)
	s.add(shop, "127.0.0.1")
	s.expect(shop, api.DomainPending, "", 0)
	s.pass(1, 0)
	s.expect(shop, api.DomainValid, "", 1)
	return s
}

func TestAYearOfRenewals(t *testing.T) {
	s := issued(t)
	for days := range 380 {
		if days%50 == 0 {
			s.elect()
		}
		s.pass(1, day)
		if left := s.expect(shop, api.DomainValid, "", s.Orders.Load()).Expires.Sub(s.Now()); left < 28*day {
			t.Fatalf("after %d days, only %v are left", days, left)
		}
	}
	s.expect(shop, api.DomainValid, "", 7)
}

func TestRenewalOnTheCAsAdvice(t *testing.T) {
	s := issued(t)
	leaf, err := x509.ParseCertificate(fsm.DomainsOf(s.State()).Find(shop).Certificate.Leaf)
	if err == nil {
		err = s.Store.SetARIResponse(leaf.SerialNumber, `{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}`)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.pass(24, time.Hour)
	s.expect(shop, api.DomainValid, "", 2)
}

func TestDNSThatIsNotReady(t *testing.T) {
	s := newScene(t)
	s.add(shop)
	s.add("foreign.test", "127.0.0.1")
	s.pass(1, 0)
	written := s.State().Index
	s.pass(48, time.Hour)
	s.expect(shop, api.DomainWaiting, "has no address in DNS", 0)
	s.expect("foreign.test", api.DomainWaiting, "leads to 127.0.0.1, which is not a proxy of this cluster", 0)
	if status, _ := s.survey().Status(); s.State().Index != written || len(status.Findings) > 0 {
		t.Errorf("waiting has written %d entries, and the doctor finds %v", s.State().Index-written, status.Findings)
	}
	s.point(shop, "127.0.0.1")
	s.pass(1, checkIntervalMax)
	s.expect(shop, api.DomainValid, "", 1)
}

// TestBackoffOutlastsElections stays within Let's Encrypt's 5 failed validations in an hour, and one a day in the long run.
func TestBackoffOutlastsElections(t *testing.T) {
	s := newScene(t)
	s.add(shop, "127.0.0.77")
	for range 60 {
		s.elect()
		s.pass(1, time.Minute)
	}
	s.expect(shop, api.DomainWaiting, "does not respond on port 80; the CA refuses", 4)
	s.pass(72, time.Hour)
	s.expect(shop, api.DomainWaiting, "", 9)
	s.point(shop, "127.0.0.1")
	s.pass(1, checkIntervalMax)
	s.expect(shop, api.DomainValid, "", 10)
}

func TestLeaderBehindNAT(t *testing.T) {
	s := newScene(t)
	s.issuer.httpPort = 0 // only the CA reaches the proxy
	s.add(shop, "127.0.0.1")
	s.pass(1, 0)
	s.expect(shop, api.DomainValid, "", 1)
}

func TestRateLimit(t *testing.T) {
	s := newScene(t)
	s.refuseOrders(http.StatusTooManyRequests, "rateLimited", fmt.Sprint((30 * time.Hour).Seconds()))
	s.add(shop, "127.0.0.1")
	s.pass(1, 0)
	s.Intercept(nil)
	s.add("other.test", "127.0.0.1")
	s.pass(1, 0)
	s.expect("other.test", api.DomainPending, "", 1)
	s.pass(1, limitPause)
	s.expect("other.test", api.DomainValid, "", 2)
	s.elect()
	s.add(shop, "127.0.0.1")
	s.pass(29, time.Hour)
	s.expect(shop, api.DomainFailed, "the CA limits the rate: not now", 2)
	s.pass(1, time.Hour)
	s.expect(shop, api.DomainValid, "", 3)
}

func TestCAIsAwayForARenewal(t *testing.T) {
	s := issued(t)
	s.Intercept(func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) })
	s.pass(1, 62*day)
	s.expect(shop, api.DomainExpiring, "cannot reach the CA", 1)
	if status, unrenewed := s.survey().Status(); len(unrenewed) != 1 || !strings.Contains(status.Findings[0].What, shop) {
		t.Errorf("the doctor finds %v", status.Findings)
	}
	s.refuseOrders(http.StatusServiceUnavailable, "serverInternal", "60")
	s.pass(1, 30*day)
	s.expect(shop, api.DomainExpired, "the CA is out of order", 2)
	s.Intercept(nil)
	s.pass(1, time.Hour)
	s.expect(shop, api.DomainValid, "", 3)
}

// TestLeaderEndsDuringARenewal: at the last step, the CA counts the old certificate as replaced.
func TestLeaderEndsDuringARenewal(t *testing.T) {
	s := issued(t)
	for _, step := range []string{acme.OrderPath, acme.FinalizePath, acme.CertificatePath} {
		term, end := context.WithCancel(t.Context())
		s.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if strings.HasPrefix(r.URL.Path, step) {
				end()
			}
			return term.Err() != nil
		})
		s.Advance(62 * day)
		s.issuer.startVisits(term)
		s.issuer.visits.Wait()
		s.Intercept(nil)
		orders := s.Orders.Load()
		s.elect()
		s.pass(1, time.Minute)
		if left := s.expect(shop, api.DomainValid, "", orders+1).Expires.Sub(s.Now()); left < 89*day {
			t.Errorf("after an end at %s, %v are left", step, left)
		}
	}
}

// TestAnotherCA: it may be a staging server, so only an operator replaces valid certificates.
func TestAnotherCA(t *testing.T) {
	s := issued(t)
	s.config.URL += "?production"
	s.elect()
	s.pass(3, time.Minute)
	s.expect(shop, api.DomainValid, "from another CA", 1)
	_, _ = s.Propose(t.Context(), fsm.By("ann"), fsm.AddDomain{Host: shop, Renew: true})
	s.pass(3, time.Minute)
	s.expect(shop, api.DomainValid, "", 2)
}

func TestAWrongClockDoesNotOrderWithoutEnd(t *testing.T) {
	s := issued(t)
	s.issuer.now = func() time.Time { return s.Now().Add(365 * day) }
	s.pass(20, time.Hour)
	s.expect(shop, api.DomainValid, "", 2)
}

func TestOwnCertificateIsReplacedOnlyOnRequest(t *testing.T) {
	s := newScene(t)
	s.add(shop, "127.0.0.1")
	certificate, key := testauthority.SelfSigned(t, day, shop)
	own, _ := s.config.Seal.Seal(shop, certificate, key)
	_, _ = s.Propose(t.Context(), fsm.By("ann"), fsm.AddDomain{Host: shop, Certificate: own})
	s.pass(2, time.Hour)
	s.expect(shop, api.DomainExpiring, "does not renew it", 0)
	_, _ = s.Propose(t.Context(), fsm.By("ann"), fsm.AddDomain{Host: shop, Renew: true})
	s.pass(2, time.Hour)
	s.expect(shop, api.DomainValid, "", 1)
}

func TestOneProxyWithoutTheSealKey(t *testing.T) {
	s := issued(t)
	proxies := append(s.Proxies(s.Now()), api.Proxy{ID: "p2", Status: api.ProxyUp, Domains: &api.ProxyDomains{HTTPS: true}})
	got := s.config.Survey(s.State(), proxies, s.Now()).Describe(fsm.DomainsOf(s.State()).Hosts...)[0]
	if got.State != api.DomainFailed || !strings.Contains(got.Problem, "proxy p2") {
		t.Errorf("got %+v", got)
	}
}
