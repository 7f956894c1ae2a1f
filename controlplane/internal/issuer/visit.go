package issuer

import (
	"context"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// checkIntervalMin and checkIntervalMax bound the time between two checks of DNS that is not ready.
	checkIntervalMin = 2 * time.Second
	checkIntervalMax = 15 * time.Minute
	// textMax limits the texts about a host in bytes.
	textMax = 500
)

// visit is one turn of a host.
type visit struct {
	*issuer
	host  *tenants.Domain     // as it was at the beginning
	order tenants.DomainOrder // as it is to be recorded
	turn  turn
}

// run orders a certificate if it is time. It returns when the next visit is due.
func (v *visit) run(ctx context.Context) time.Time {
	now := v.now()
	if !v.host.IsOrdered { // from then on, the proxies respond to its challenges
		_ = v.record(ctx, nil)
		return now
	}
	if !v.needsOrder(v.host, now) {
		if renewal, interval := v.ca.advise(ctx, v.host); now.Before(renewal) {
			return earlier(renewal, now.Add(interval))
		}
	}
	if now.Before(v.order.Retry) && !v.order.Doubtful {
		return v.order.Retry
	}
	found := v.check(ctx, v.host, v.order.Placed.Account)
	v.order.DNS = shorten(found.problem)
	// The leader may be the only one who cannot reach the host, for example behind NAT. Its doubts never cost a valid certificate.
	isWorthTrying := !found.isCertain || v.host.Certificate != nil && now.Before(v.host.Certificate.NotAfter)
	if found.problem == "" || isWorthTrying && !now.Before(v.order.Retry) {
		v.attempt(ctx)
		return v.now().Add(checkIntervalMin)
	}
	if v.order.DNS != v.host.Order.DNS {
		_ = v.record(ctx, nil) // or else the next visit does
	}
	return now.Add(min(max(now.Sub(v.host.Added)/10, checkIntervalMin), checkIntervalMax))
}

// attempt orders a certificate, and records the outcome.
func (v *visit) attempt(ctx context.Context) {
	backoff := backoffs[min(v.order.Attempts, len(backoffs)-1)]
	if has := v.host.Certificate; has != nil && v.now().Before(has.NotAfter) {
		backoff = min(backoff, max(has.NotAfter.Sub(v.now())/4, 15*time.Minute))
	}
	v.order.Attempts++
	v.order.Retry, v.order.Doubtful, v.order.Limited = v.now().Add(min(backoff, time.Hour)).UTC(), false, false // holds if this leader ends
	if v.record(ctx, nil) != nil {
		return
	}
	former := v.order.Placed
	certificate, failed := v.ca.order(ctx, v)
	v.noteOutcome(failed)
	switch {
	case failed == nil:
		v.order = v.afterSuccess(certificate, v.order.Placed == former)
		v.logger.Info("a certificate is issued", "host", v.host.Host, "expires", certificate.NotAfter)
	case ctx.Err() != nil, failed.isDeactivated && v.replaceAccount(ctx, failed):
		return
	default:
		v.backOff(failed, backoff)
	}
	if err := v.record(ctx, certificate); err != nil {
		v.logger.Warn("cannot record the outcome of an order", "host", v.host.Host, "error", err)
	}
}

// afterSuccess ends an order. If a clock is wrong, the new certificate is due at once, and the backoff must go on. That of a
// resumed order may really be old.
func (v *visit) afterSuccess(certificate *domains.Certificate, isResumed bool) tenants.DomainOrder {
	renewed := *v.host
	if renewed.Certificate = &certificate.SealedCertificate; isResumed || v.now().Before(renewalOf(&renewed)) {
		return tenants.DomainOrder{}
	}
	return tenants.DomainOrder{Retry: v.now().Add(backoffs[len(backoffs)-1]).UTC(), Failure: "the new certificate is old already: check the leader's clock"}
}

// publish has all members serve the TXT record of a challenge.
func (v *visit) publish(ctx context.Context, text string) error {
	v.order.Challenge = text
	if err := v.record(ctx, nil); err != nil {
		return err
	}
	return pace.Sleep(ctx, v.ZoneDelay)
}

func (v *visit) record(ctx context.Context, certificate *domains.Certificate) error {
	if ctx.Err() != nil { // a check may have failed only for that reason
		return ctx.Err()
	}
	command := tenants.RecordOrder{Host: v.host.Host, Revised: v.host.Revised, Order: v.order, Certificate: certificate}
	if v.order == (tenants.DomainOrder{Placed: tenants.PlacedOrder{CA: v.URL, Account: v.order.Placed.Account}}) {
		command.Order.Placed = tenants.PlacedOrder{} // there is no order
	}
	_, err := v.cluster.Propose(ctx, fsm.By("system"), command)
	return err
}

// shorten makes one line of a text from a CA or a resolver.
func shorten(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	return strings.ToValidUTF8(text[:min(len(text), textMax)], "")
}
