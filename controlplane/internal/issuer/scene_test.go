package issuer

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/testkit/acme"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	shop = "shop.acme.test"
	day  = 24 * time.Hour
)

// scene is an issuer with the real state machine and a real CA, under a simulated clock.
type scene struct {
	*acme.CA
	t      *testing.T
	config Config
	port   uint16 // at which 127.0.0.1 responds to challenges, except for hosts that begin with "foreign"
	issuer *issuer

	mu    sync.Mutex
	state *fsm.State
}

func newScene(t *testing.T) *scene {
	seal, _ := domains.NewSeal(make([]byte, domains.SealKeyBytes))
	s := &scene{t: t, state: fsm.New()}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Host, "foreign") {
			fmt.Fprint(w, seal.ForAccount(s.State().Tenants().Domains().Account).ChallengeResponse(strings.TrimPrefix(r.URL.Path, domains.ChallengePath)))
		}
	}))
	t.Cleanup(proxy.Close)
	s.port, s.state.Level = netip.MustParseAddrPort(proxy.Listener.Addr().String()).Port(), clusterinfo.HistoryLevel-1 // a ledger would need a ring
	s.state.Cluster, s.state.Settings = "c", api.Settings{Keys: []string{"header:Key"}, NoKey: api.NoKeyReject}
	s.CA = acme.Start(t, cluster.FreeAddress(t), int(s.port))
	s.config = Config{Seal: seal, URL: s.URL, Email: "ops@acme.test", Roots: s.Server}
	s.elect()
	return s
}

// elect replaces the issuer by one that knows only the replicated state.
func (s *scene) elect() {
	s.config.Memory = new(Memory)
	s.issuer = newIssuer(s.config, s, slog.New(slog.DiscardHandler))
	s.issuer.now, s.issuer.resolver, s.issuer.httpPort, s.issuer.ca.pollInterval = s.Now, s.Resolver, s.port, 20*time.Millisecond
	s.t.Cleanup(s.issuer.ca.close)
}

func (s *scene) State() *fsm.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *scene) Proxies(time.Time) []api.Proxy {
	return []api.Proxy{{Status: api.ProxyUp, Domains: &api.ProxyDomains{Revision: s.State().Tenants().Domains().Revision, Seal: s.config.Seal.ID()}}}
}

func (s *scene) Propose(_ context.Context, origin fsm.Origin, command fsm.Command) (result fsm.Result, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry, err := fsm.Encode(fsm.At(s.Now(), origin), command)
	if err == nil {
		s.state, result, err = fsm.Apply(s.state, s.state.Index+1, entry)
	}
	if err != nil || result.Problem != nil {
		s.t.Error(err, result.Problem)
	}
	return result, err
}

// add lists a host, and gives it addresses in DNS.
func (s *scene) add(host string, addresses ...string) {
	s.point(host, addresses...)
	_, _ = s.Propose(s.t.Context(), fsm.By("ann"), tenants.AddDomain{Host: host})
}

func (s *scene) point(host string, addresses ...string) {
	s.DNS.DeleteDNSARecord(host)
	s.DNS.AddDNSARecord(host, addresses)
}

// pass lets time pass in steps, and the issuer work after each.
func (s *scene) pass(steps int, each time.Duration) {
	for range steps {
		s.Advance(each)
		for range 2 { // the first visit to a host only announces it to the proxies
			s.issuer.startVisits(s.t.Context())
			s.issuer.visits.Wait()
		}
	}
}

func (s *scene) survey() *Survey { return s.config.Survey(s.State(), s.Proxies(s.Now()), s.Now()) }

// expect checks what operators see of a host, and how many orders the CA has had in all.
func (s *scene) expect(host string, state api.DomainState, problem string, orders int64) api.Domain {
	s.t.Helper()
	got := s.survey().Describe(s.State().Tenants().Domains().Find(host))[0]
	if got.State != state || !strings.Contains(got.Problem, problem) || s.Orders.Load() != orders {
		s.t.Fatalf("got %+v after %d orders; want %s, %q, %d orders", got, s.Orders.Load(), state, problem, orders)
	}
	return got
}

// refuseOrders has the CA respond to orders with a problem.
func (s *scene) refuseOrders(status int, kind, detail, retryAfter string) {
	s.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != acme.OrderPath {
			return false
		}
		s.Orders.Add(1)
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"type": "urn:ietf:params:acme:error:%s", "detail": %q}`, kind, detail)
		return true
	})
}
