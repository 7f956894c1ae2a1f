package issuer

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// These begin the failure of an order that has met an outage. The replicated state thus says which hosts wait only for the CA.
const (
	outOfOrderText  = "the CA is out of order: "
	unreachableText = "cannot reach the CA: "
)

// outage finds out when the CA works again, without an order. The issuer's lock guards it.
type outage struct {
	// signs counts what has shown that the CA works: it has decided on an order, or its directory has come back.
	signs           int
	isDirectoryAway bool
	isProbing       bool
	nextProbe       time.Time
}

// turn describes the last visit in which a host was allowed to order.
type turn struct {
	signs    int  // of the outage, when the visit began
	wasEarly bool // its backoff had not ended
}

// awaitsCA reports whether a host backs off after an outage for which the CA has named no end.
func (s *Survey) awaitsCA(host *tenants.Domain) bool {
	order := host.Order
	hasMetOutage := strings.HasPrefix(order.Failure, outOfOrderText) || strings.HasPrefix(order.Failure, unreachableText)
	return hasMetOutage && !order.Limited && s.now.Before(order.Retry)
}

// mayTryEarly reports whether the CA has come back since a host's last turn. No two turns in a row are early, because the CA may fail
// for this host alone. The caller holds i.mu.
func (i *issuer) mayTryEarly(s *Survey, host *tenants.Domain) bool {
	last := i.rests[host.Host].turn
	return s.awaitsCA(host) && i.outage.signs > last.signs && !last.wasEarly
}

// beginTurn ends the backoff of a visit that may try early. The caller holds i.mu.
func (i *issuer) beginTurn(s *Survey, v *visit) {
	switch {
	case i.mayTryEarly(s, v.host):
		v.order.Retry = s.now.UTC()
		v.turn = turn{wasEarly: true}
	case s.now.Before(v.order.Retry):
		v.turn = i.rests[v.host.Host].turn
	default:
		v.turn = turn{signs: i.outage.signs}
	}
}

// noteOutcome counts a certificate or a limit as a sign that the CA works. Any other failure may be a part of its outage.
func (i *issuer) noteOutcome(failed *failure) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if failed == nil || failed.isLimit {
		i.outage.signs++
	}
}

// probeCA requests the CA's directory once in each awayPause while a host awaits the CA. The caller holds i.mu.
func (i *issuer) probeCA(ctx context.Context, s *Survey) {
	o := &i.outage
	if o.isProbing || s.now.Before(o.nextProbe) || !slices.ContainsFunc(s.table.Hosts, s.awaitsCA) {
		return
	}
	o.isProbing, o.nextProbe = true, s.now.Add(awayPause)
	i.visits.Go(func() {
		responds := i.ca.servesDirectory(ctx)
		i.mu.Lock()
		defer i.mu.Unlock()
		if responds && o.isDirectoryAway {
			o.signs++
		}
		o.isProbing, o.isDirectoryAway = false, !responds
	})
}

// servesDirectory sends its own request, because the library caches the directory.
func (a *authority) servesDirectory(ctx context.Context) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.URL, nil)
	if err != nil {
		return false
	}
	client, _ := a.newClient()
	request.Header.Set("User-Agent", client.UserAgent)
	response, err := client.HTTPClient.Do(request)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}
