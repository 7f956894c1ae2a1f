package issuer

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/random"
)

const (
	requestTimeout = 30 * time.Second
	orderTimeout   = 5 * time.Minute
)

var errUnusable = errors.New("cannot use the CA's certificate")

// authority is the client of a CA.
type authority struct {
	Config
	logger       *slog.Logger
	transport    *http.Transport
	pollInterval time.Duration // unless the CA names one

	mu      sync.Mutex
	account acme.Account // without a Location until it is registered
	number  int          // of account
}

func newAuthority(config Config, logger *slog.Logger) *authority {
	return &authority{Config: config, logger: logger, pollInterval: time.Second, transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: config.Roots}, IdleConnTimeout: time.Minute,
	}}
}

func (a *authority) close() { a.transport.CloseIdleConnections() }

// newClient returns a client for one order. One that lived longer would keep nonces that have expired.
func (a *authority) newClient() (*acme.Client, *politeTransport) {
	polite := &politeTransport{next: a.transport}
	return &acme.Client{
		Directory: a.URL, UserAgent: "stead", PollInterval: a.pollInterval, HTTPClient: &http.Client{Transport: polite, Timeout: requestTimeout},
	}, polite
}

// advise returns when to renew a certificate: earlier than usual if the CA says so, as it does before it revokes one. It also returns when
// to ask again.
func (a *authority) advise(ctx context.Context, host *tenants.Domain) (renewal time.Time, interval time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	client, _ := a.newClient()
	leaf, err := x509.ParseCertificate(host.Certificate.Leaf)
	if err != nil || host.Certificate.CA != a.URL {
		return renewalOf(host), adviceInterval
	}
	advice, err := client.GetRenewalInfo(ctx, leaf)
	if err != nil {
		return renewalOf(host), time.Hour
	}
	if interval = adviceInterval; advice.RetryAfter != nil {
		interval = min(max(time.Until(*advice.RetryAfter), time.Minute), 24*time.Hour)
	}
	window := advice.SuggestedWindow
	advised := window.Start.Add(shareOf(window.End.Sub(window.Start), host))
	if soonest := leaf.NotBefore.Add(adviceInterval); advised.Before(soonest) { // wrong advice must not lead to one order after another
		advised = soonest
	}
	if advice.ExplanationURL != "" && advised.Before(time.Now().Add(interval)) {
		a.logger.Info("the CA asks for a renewal", "host", host.Host, "explanation", shorten(advice.ExplanationURL))
	}
	return earlier(advised, renewalOf(host)), interval
}

// order gets a certificate. It resumes the visit's order, if the CA still has it.
func (a *authority) order(ctx context.Context, v *visit) (*domains.Certificate, *failure) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout+a.ZoneDelay)
	defer cancel()
	p := &purchase{authority: a, visit: v, host: v.host, placed: &v.order.Placed}
	p.client, p.polite = a.newClient()
	certificate, err := p.run(ctx)
	if err == nil {
		return certificate, nil
	}
	// A CA may refuse once what it has just created, because its servers lag behind each other.
	if refusal, _ := errors.AsType[acme.Problem](err); refusal.Resource != nil || p.isResumed && (p.polite.hasRefused(err) || errors.Is(err, errUnusable)) {
		p.placed.URL = ""
	}
	return nil, p.polite.explain(err)
}

// purchase is one attempt to complete an order at the CA (RFC 8555, section 7.4).
type purchase struct {
	authority *authority
	client    *acme.Client
	polite    *politeTransport
	account   acme.Account
	visit     *visit
	host      *tenants.Domain
	placed    *tenants.PlacedOrder // of the visit
	isResumed bool
}

func (p *purchase) run(ctx context.Context) (*domains.Certificate, error) {
	order, err := p.resume(ctx)
	if err == nil && !p.isResumed {
		order, err = p.begin(ctx)
	}
	for _, url := range order.Authorizations {
		if err == nil && order.Status == acme.StatusPending {
			err = p.authorize(ctx, url)
		}
	}
	if err == nil {
		order, err = p.await(ctx, order, acme.StatusPending) // it may lag behind its authorization
	}
	if err == nil && order.Status == acme.StatusReady {
		order, err = p.finalize(ctx, order)
	}
	if err == nil {
		order, err = p.await(ctx, order, acme.StatusProcessing)
	}
	switch {
	case err != nil:
		return nil, err
	case order.Status == acme.StatusValid:
		return p.download(ctx, order)
	case order.Error != nil:
		return nil, *order.Error
	default:
		return nil, fmt.Errorf("the CA's order is %s", order.Status)
	}
}

// resume fetches the order of an earlier attempt, and sets isResumed if that can still lead to a certificate.
func (p *purchase) resume(ctx context.Context) (order acme.Order, err error) {
	if p.placed.URL == "" {
		return order, nil
	}
	if p.account, err = p.authority.register(ctx, p.client, p.placed.Account, false); err != nil {
		return order, err
	}
	if order, err = p.client.GetOrder(ctx, p.account, acme.Order{Location: p.placed.URL}); p.polite.hasRefused(err) {
		return order, nil
	}
	isOver := order.Status == acme.StatusInvalid || !order.Expires.IsZero() && time.Now().After(order.Expires)
	p.isResumed = err == nil && (order.Status == acme.StatusValid || !isOver)
	return order, err
}

// begin places an order, and records it with a new key before the CA can issue anything.
func (p *purchase) begin(ctx context.Context) (order acme.Order, err error) {
	p.placed.URL = ""
	if order, err = p.place(ctx); err != nil {
		return order, err
	}
	if len(order.Location) > textMax {
		return order, fmt.Errorf("the URL of the CA's order has more than %d bytes", textMax)
	}
	p.placed.URL, p.placed.Salt = order.Location, random.Hex(32)
	return order, p.visit.record(ctx, nil)
}

// await fetches an order until it has left a status.
func (p *purchase) await(ctx context.Context, order acme.Order, status string) (_ acme.Order, err error) {
	for delay := time.Duration(0); err == nil && order.Status == status; delay = max(p.authority.pollInterval, p.polite.pollAfter) {
		err = pace.Sleep(ctx, delay)
		if err == nil {
			order, err = p.client.GetOrder(ctx, p.account, order)
		}
	}
	return order, err
}

// place names the certificate that the order replaces, which exempts it from Let's Encrypt's limits. The CA refuses that if an earlier
// leader has replaced it, and it may have lost or deactivated the account. So a refused order is placed once more, without assuming either.
func (p *purchase) place(ctx context.Context) (placed acme.Order, err error) {
	order := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: p.host.Host}}, Replaces: p.replaces(ctx)}
	for _, again := range []bool{false, true} {
		if p.account, err = p.authority.register(ctx, p.client, p.placed.Account, again); err != nil {
			break
		}
		placed, err = p.client.NewOrder(ctx, p.account, order)
		refusal, isRefused := errors.AsType[acme.Problem](err)
		isAccountGone := refusal.Type == acme.ProblemTypeAccountDoesNotExist || refusal.Type == acme.ProblemTypeUnauthorized
		if !isRefused || refusal.Status >= http.StatusTooManyRequests || order.Replaces == "" && !isAccountGone {
			break
		}
		order.Replaces = ""
	}
	return placed, err
}

// replaces identifies the host's certificate, if the CA knows it and supports RFC 9773.
func (p *purchase) replaces(ctx context.Context) (id string) {
	has := p.host.Certificate
	if has == nil || has.CA != p.authority.URL {
		return ""
	}
	directory, _ := p.client.GetDirectory(ctx) // the order fails with the same error
	if leaf, err := x509.ParseCertificate(has.Leaf); err == nil && directory.RenewalInfo != "" {
		id, _ = acme.ARIUniqueIdentifier(leaf)
	}
	return id
}

// authorize has the CA validate the host. An earlier order may have begun or completed that.
func (p *purchase) authorize(ctx context.Context, url string) error {
	authorization, err := p.client.GetAuthorization(ctx, p.account, url)
	if err != nil || authorization.Status == acme.StatusValid {
		return err
	}
	kind := acme.ChallengeTypeHTTP01
	if domains.IsWildcard(p.host.Host) {
		kind = acme.ChallengeTypeDNS01
	}
	n := slices.IndexFunc(authorization.Challenges, func(c acme.Challenge) bool { return c.Type == kind })
	if n < 0 {
		return fmt.Errorf("the CA offers no challenge %s", kind)
	}
	challenge := authorization.Challenges[n]
	if kind == acme.ChallengeTypeDNS01 {
		err = p.visit.publish(ctx, challenge.DNS01KeyAuthorization())
	}
	if err == nil && challenge.Status == acme.StatusPending {
		_, err = p.client.InitiateChallenge(ctx, p.account, challenge)
	}
	if err == nil {
		_, err = p.client.PollAuthorization(ctx, p.account, authorization)
	}
	return err
}

// finalize has the CA issue the certificate. An earlier request whose response was lost may have done that.
func (p *purchase) finalize(ctx context.Context, order acme.Order) (acme.Order, error) {
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{p.host.Host}}, p.authority.Seal.Key(p.placed.Salt))
	if err != nil {
		return order, err
	}
	order, err = p.client.FinalizeOrder(ctx, p.account, order, request)
	if _, isRefused := errors.AsType[acme.Problem](err); !isRefused && p.polite.status == http.StatusForbidden { // the library hides orderNotReady
		return p.client.GetOrder(ctx, p.account, order)
	}
	return order, err
}

func (p *purchase) download(ctx context.Context, order acme.Order) (*domains.Certificate, error) {
	chains, err := p.client.GetCertificateChain(ctx, p.account, order.Certificate)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(p.authority.Seal.Key(p.placed.Salt))
	if err != nil {
		return nil, err
	}
	certificate, err := p.authority.Seal.Seal(p.host.Host, chains[0].ChainPEM, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	if err == nil {
		err = domains.CheckPeriods(certificate.Intermediates, time.Now())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnusable, err)
	}
	certificate.CA = p.authority.URL
	return certificate, nil
}
