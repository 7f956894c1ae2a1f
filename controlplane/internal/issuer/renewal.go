package issuer

import (
	"hash/fnv"
	"time"

	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// shortLife is the life below which a certificate is renewed at half of it.
const shortLife = 10 * 24 * time.Hour

// needsOrder reports whether a host needs another certificate.
func (c Config) needsOrder(host *tenants.Domain, now time.Time) bool {
	has := host.Certificate
	return has == nil || host.Order.Asked || has.Seal != c.Seal.ID() || has.CA != "" && has.CA != c.URL || host.Order.Attempts > 0 || !now.Before(renewalOf(host))
}

// renewalOf returns when a host's certificate is renewed: with a third of its life left, or half of a short one, as Let's Encrypt recommends.
func renewalOf(host *tenants.Domain) time.Time {
	life := host.Certificate.NotAfter.Sub(host.Certificate.NotBefore)
	left := life / 3
	if life < shortLife {
		left = life / 2
	}
	return host.Certificate.NotAfter.Add(-left + shareOf(life/100, host))
}

// shareOf spreads the hosts evenly over a duration.
func shareOf(duration time.Duration, host *tenants.Domain) time.Duration {
	hash := fnv.New32a()
	hash.Write([]byte(host.Host))
	return time.Duration(float64(duration) * float64(hash.Sum32()) / (1 << 32))
}
