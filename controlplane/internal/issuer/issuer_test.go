package issuer

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/testkit/acme"
	testauthority "github.com/stead-io/stead/internal/testkit/authority"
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
	leaf, err := x509.ParseCertificate(s.State().Tenants().Domains().Find(shop).Certificate.Leaf)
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

// TestLimits: whom a limit holds up, also after an election, and only at its CA.
func TestLimits(t *testing.T) {
	const sibling, other = "www.acme.test", "other.test"
	f := func(detail, advice string, held ...string) {
		t.Run(detail, func(t *testing.T) {
			s := newScene(t)
			s.refuseOrders(http.StatusTooManyRequests, "rateLimited", detail, fmt.Sprint((30 * time.Hour).Seconds()))
			s.add(shop, "127.0.0.1")
			s.pass(1, 0)
			s.Intercept(nil)
			s.elect()
			for _, host := range []string{shop, sibling, other} {
				s.add(host, "127.0.0.1")
			}
			s.pass(29, time.Hour)
			for _, host := range append(held, shop) {
				s.expect(host, api.DomainFailed, limitText+detail+advice, int64(3-len(held)))
			}
			orders := int64(4)
			if len(held) == 1 {
				s.config.URL, orders = s.config.URL+"?another", 5
				s.elect()
			} else {
				s.Advance(time.Hour)
			}
			s.pass(1, 0)
			s.expect(shop, api.DomainValid, "", orders)
		})
	}
	f(`too many certificates (50) already issued for "acme.test"`, "; one wildcard serves many hosts: stead domains add '*.acme.test'", sibling)
	f("too many certificates (5) already issued for this exact set of identifiers", "")
	f("too many new orders (300) from this account", "", sibling, other)
}

func TestADomainLeavesRoomForOthers(t *testing.T) {
	s := newScene(t)
	s.add("other.co.uk")
	for n := range 2 * visitsMax {
		s.Advance(time.Second)
		s.add(fmt.Sprint("h", n, ".acme.co.uk"))
	}
	s.issuer.startVisits(t.Context())
	if s.issuer.visits.Wait(); !s.State().Tenants().Domains().Find("other.co.uk").IsOrdered {
		t.Error("it has to wait")
	}
}

func TestCAIsAwayForARenewal(t *testing.T) {
	s := issued(t)
	s.Intercept(func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) })
	s.pass(1, 62*day)
	s.expect(shop, api.DomainExpiring, "cannot reach the CA", 1)
	if status, unrenewed := s.survey().Status(); len(unrenewed) != 1 || !strings.Contains(status.Findings[0].What, shop) {
		t.Errorf("the doctor finds %v", status.Findings)
	}
	s.refuseOrders(http.StatusServiceUnavailable, "serverInternal", "not now", "60")
	s.pass(1, 30*day)
	s.expect(shop, api.DomainExpired, "the CA is out of order", 2)
	s.Intercept(nil)
	s.pass(1, time.Hour)
	s.expect(shop, api.DomainValid, "", 3)
}

// TestLeaderEndsDuringARenewal: the next leader resumes the order.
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
		orders := s.Orders.Load()
		s.Advance(62 * day)
		s.issuer.startVisits(term)
		s.issuer.visits.Wait()
		s.Intercept(nil)
		s.elect()
		s.pass(1, time.Minute)
		if left := s.expect(shop, api.DomainValid, "", orders+1).Expires.Sub(s.Now()); left < 89*day {
			t.Errorf("after an end at %s, %v are left", step, left)
		}
	}
}

func TestAFailedStepIsRepeated(t *testing.T) {
	s := issued(t)
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusTooManyRequests, http.StatusNotFound} {
		s.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if strings.HasPrefix(r.URL.Path, acme.CertificatePath) {
				w.WriteHeader(status)
			}
			return strings.HasPrefix(r.URL.Path, acme.CertificatePath)
		})
		orders := s.Orders.Load()
		s.pass(1, 62*day)
		s.expect(shop, api.DomainExpiring, "", orders+1)
		s.Intercept(nil)
		s.add(shop, "127.0.0.1")
		s.pass(1, time.Minute)
		s.expect(shop, api.DomainValid, "", orders+1)
	}
}

func TestAnotherCA(t *testing.T) {
	s := issued(t)
	s.config.URL += "?production"
	s.elect()
	s.expect(shop, api.DomainPending, "from another CA", 1)
	s.pass(3, time.Minute)
	s.expect(shop, api.DomainValid, "", 2)
}

func TestDeactivatedAccount(t *testing.T) {
	s := issued(t)
	s.elect()
	s.pass(1, 0)
	first := s.config.AccountURL()
	s.Store.GetAccountByID(path.Base(first)).Status = "deactivated"
	s.add("other.test", "127.0.0.1")
	s.pass(3, time.Hour)
	s.expect("other.test", api.DomainFailed, "run: stead domains add 'other.test' --renew", 1)
	_, _ = s.Propose(t.Context(), fsm.By("ann"), tenants.AddDomain{Host: shop, Renew: true})
	s.pass(2, time.Minute)
	s.expect("other.test", api.DomainValid, "", 3)
	if second := s.config.AccountURL(); second == first || second == "" {
		t.Errorf("the account after %s is %q", first, second)
	}
}

// TestShortChain stores a certificate as members of level 12 did, with the period of the leaf. Its chain has six days left.
func TestShortChain(t *testing.T) {
	s := issued(t)
	host := s.State().Tenants().Domains().Find(shop)
	text, _ := testauthority.SelfSigned(t, 6*day)
	block, _ := pem.Decode(text)
	stored := &domains.Certificate{SealedCertificate: *host.Certificate, Intermediates: [][]byte{block.Bytes}}
	stored.Chain = "short"
	_, _ = s.Propose(t.Context(), fsm.By("system"), tenants.RecordOrder{Host: shop, Revised: host.Revised, Certificate: stored})
	s.Advance(7 * day)
	s.expect(shop, api.DomainExpired, "of its chain is valid only", 1)
	s.Advance(-7 * day)
	s.elect()
	s.pass(1, 3*day-time.Hour)
	s.expect(shop, api.DomainValid, "", 1)
	s.pass(1, 3*time.Hour)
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
	_, _ = s.Propose(t.Context(), fsm.By("ann"), tenants.AddDomain{Host: shop, Certificate: own})
	s.pass(2, time.Hour)
	s.expect(shop, api.DomainExpiring, "does not renew it", 0)
	_, _ = s.Propose(t.Context(), fsm.By("ann"), tenants.AddDomain{Host: shop, Renew: true})
	s.pass(2, time.Hour)
	s.expect(shop, api.DomainValid, "", 1)
}

func TestOneProxyWithoutTheSealKey(t *testing.T) {
	s := issued(t)
	proxies := append(s.Proxies(s.Now()), api.Proxy{ID: "p2", Status: api.ProxyUp, Domains: &api.ProxyDomains{HTTPS: true}})
	got := s.config.Survey(s.State(), proxies, s.Now()).Describe(s.State().Tenants().Domains().Hosts...)[0]
	if got.State != api.DomainFailed || !strings.Contains(got.Problem, "proxy p2") {
		t.Errorf("got %+v", got)
	}
}
