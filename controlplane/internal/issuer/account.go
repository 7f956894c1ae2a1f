package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// lookupInterval is the time between two attempts to learn the account's URL without an order.
const lookupInterval = 10 * time.Minute

// errDeactivated is final: no CA reactivates an account (RFC 8555, section 7.3.6).
var errDeactivated = errors.New("the CA has deactivated the cluster's account")

// AccountURL returns the URL of the account, or "" if this member has not learned it as the leader.
func (c Config) AccountURL() string {
	if c.Memory == nil {
		return ""
	}
	url, _ := c.Memory.accountURL.Load().(string)
	return url
}

// register returns the account of a number. For a key that it knows, the CA returns the existing one (RFC 8555, section 7.3.1).
func (a *authority) register(ctx context.Context, client *acme.Client, number int, again bool) (acme.Account, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.account.Location != "" && a.number == number && !again {
		return a.account, nil
	}
	a.account = acme.Account{}
	key, contact := a.Seal.ForAccount(number).Account(), []string{"mailto:" + a.Email}
	account, err := client.NewAccount(ctx, acme.Account{PrivateKey: key, Contact: contact, TermsOfServiceAgreed: true})
	switch refusal, _ := errors.AsType[acme.Problem](err); {
	case refusal.Type == acme.ProblemTypeUnauthorized, account.Status == acme.StatusDeactivated, account.Status == acme.StatusRevoked:
		return account, fmt.Errorf("%w (%s)", errDeactivated, api.Truncate(cmp.Or(refusal.Detail, account.Status)))
	case err != nil:
		return account, err
	case len(account.Contact) > 0 && account.Contact[0] != contact[0]: // certificates do not depend on this
		_, _ = client.UpdateAccount(ctx, acme.Account{PrivateKey: key, Location: account.Location, Contact: contact})
	}
	a.account, a.number = account, number
	if url := shorten(account.Location); a.Memory.accountURL.Swap(url) != url {
		a.logger.Info("the cluster has an account at the CA", "url", url)
	}
	return account, nil
}

// lookUpAccount learns the account's URL, so that operators see it although no order is due. The caller holds i.mu.
func (i *issuer) lookUpAccount(ctx context.Context, s *Survey) {
	if i.AccountURL() != "" || s.now.Before(i.nextLookup) || !slices.ContainsFunc(s.table.Hosts, func(host *tenants.Domain) bool { return host.IsOrdered }) {
		return
	}
	i.nextLookup = s.now.Add(lookupInterval)
	i.visits.Go(func() {
		client, _ := i.ca.newClient()
		if _, err := i.ca.register(ctx, client, s.table.Account, false); err != nil && ctx.Err() == nil {
			i.logger.Warn("cannot look up the account at the CA", "error", shorten(err.Error()))
		}
	})
}

// replaceAccount moves the cluster to its next account, once for each request of an operator: a CAA record or a raised limit may name the
// old one, and the CA may have had a reason. Otherwise it says how to ask for that.
func (v *visit) replaceAccount(ctx context.Context, failed *failure) bool {
	failed.text += "; to open a new account, "
	if v.host.Order.Asked && v.host.Order.Attempts == 0 {
		v.order = tenants.DomainOrder{Asked: true, Attempts: 1, Placed: tenants.PlacedOrder{CA: v.URL, Account: v.order.Placed.Account + 1}}
		v.pause(awayPause) // for the proxies to learn of it
		v.logger.Warn("the CA has deactivated the account; the cluster opens a new one")
		return v.record(ctx, nil) == nil
	}
	failed.text += fmt.Sprintf("run: stead domains add '%s' --renew", v.host.Host)
	return false
}
