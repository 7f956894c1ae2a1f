package issuer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/internal/domains"
)

const (
	requestTimeout = 30 * time.Second
	orderTimeout   = 5 * time.Minute
)

// authority is the client of a CA.
type authority struct {
	Config
	transport    *http.Transport
	pollInterval time.Duration // unless the CA names one

	mu      sync.Mutex
	account acme.Account // without a Location until it is registered
}

// publisher makes the TXT record of a challenge visible.
type publisher func(ctx context.Context, text string) error

func newAuthority(config Config) *authority {
	return &authority{Config: config, pollInterval: time.Second, transport: &http.Transport{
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
func (a *authority) advise(ctx context.Context, host *fsm.Domain) (renewal time.Time, interval time.Duration) {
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
		interval = min(max(time.Until(*advice.RetryAfter), time.Hour), 24*time.Hour)
	}
	window := advice.SuggestedWindow
	advised := window.Start.Add(shareOf(window.End.Sub(window.Start), host))
	if soonest := leaf.NotBefore.Add(adviceInterval); advised.Before(soonest) { // wrong advice must not lead to one order after another
		advised = soonest
	}
	return earlier(advised, renewalOf(host)), interval
}

// order gets a certificate with a new key.
func (a *authority) order(ctx context.Context, host *fsm.Domain, publish publisher) (*domains.Certificate, *failure) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout+a.ZoneDelay)
	defer cancel()
	client, polite := a.newClient()
	p := &purchase{authority: a, client: client, host: host}
	certificate, err := p.run(ctx, publish)
	if err != nil {
		return nil, polite.explain(err)
	}
	return certificate, nil
}

// register returns the account. For a key that it knows, the CA returns the existing one (RFC 8555, section 7.3.1).
func (a *authority) register(ctx context.Context, client *acme.Client, again bool) (account acme.Account, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.account.Location == "" || again {
		contact := "mailto:" + a.Email
		a.account, err = client.NewAccount(ctx, acme.Account{PrivateKey: a.Seal.Account(), Contact: []string{contact}, TermsOfServiceAgreed: true})
		if err == nil && len(a.account.Contact) > 0 && a.account.Contact[0] != contact { // certificates do not depend on this
			_, _ = client.UpdateAccount(ctx, acme.Account{PrivateKey: a.Seal.Account(), Location: a.account.Location, Contact: []string{contact}})
		}
	}
	return a.account, err
}

// purchase is one order at the CA (RFC 8555, section 7.4).
type purchase struct {
	authority *authority
	client    *acme.Client
	account   acme.Account
	host      *fsm.Domain
}

func (p *purchase) run(ctx context.Context, publish publisher) (*domains.Certificate, error) {
	order, err := p.place(ctx)
	if err != nil {
		return nil, err
	}
	for _, url := range order.Authorizations {
		if err := p.authorize(ctx, url, publish); err != nil {
			return nil, err
		}
	}
	for delay := time.Duration(0); order.Status == acme.StatusPending; delay = p.authority.pollInterval { // it may lag behind its authorization
		if err = sleep(ctx, delay); err == nil {
			order, err = p.client.GetOrder(ctx, p.account, order)
		}
		if err != nil {
			return nil, err
		}
	}
	return p.finalize(ctx, order)
}

// place names the certificate that the order replaces, which exempts it from Let's Encrypt's limits. The CA refuses that if an earlier
// leader has replaced it, and it may have lost the account. So a refused order is placed once more, without assuming either.
func (p *purchase) place(ctx context.Context) (placed acme.Order, err error) {
	order := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: p.host.Host}}, Replaces: p.replaces(ctx)}
	for _, again := range []bool{false, true} {
		if p.account, err = p.authority.register(ctx, p.client, again); err != nil {
			break
		}
		placed, err = p.client.NewOrder(ctx, p.account, order)
		refusal, isRefused := errors.AsType[acme.Problem](err)
		if !isRefused || refusal.Status >= http.StatusTooManyRequests || order.Replaces == "" && refusal.Type != acme.ProblemTypeAccountDoesNotExist {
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
func (p *purchase) authorize(ctx context.Context, url string, publish publisher) error {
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
		err = publish(ctx, challenge.DNS01KeyAuthorization())
	}
	if err == nil && challenge.Status == acme.StatusPending {
		_, err = p.client.InitiateChallenge(ctx, p.account, challenge)
	}
	if err == nil {
		_, err = p.client.PollAuthorization(ctx, p.account, authorization)
	}
	return err
}

func (p *purchase) finalize(ctx context.Context, order acme.Order) (*domains.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{p.host.Host}}, key)
	if err != nil {
		return nil, err
	}
	if order, err = p.client.FinalizeOrder(ctx, p.account, order, request); err != nil {
		return nil, err
	}
	chains, err := p.client.GetCertificateChain(ctx, p.account, order.Certificate)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	certificate, err := p.authority.Seal.Seal(p.host.Host, chains[0].ChainPEM, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	if err != nil {
		return nil, fmt.Errorf("cannot use the CA's certificate: %w", err)
	}
	certificate.CA = p.authority.URL
	return certificate, nil
}
