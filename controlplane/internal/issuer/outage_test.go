package issuer

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestHostIsTriedWhenTheDirectoryIsBack(t *testing.T) {
	s := newScene(t)
	s.Intercept(func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) })
	s.add(shop, "127.0.0.1")
	s.pass(2, time.Hour)
	s.elect()
	s.pass(1, awayPause)
	s.expect(shop, api.DomainFailed, unreachableText, 0)
	s.Intercept(nil)
	s.pass(1, awayPause)
	s.expect(shop, api.DomainValid, "", 1)
}

// refusedForAnHour returns a scene in which shop waits for at least two minutes, although the CA's directory has never failed.
func refusedForAnHour(t *testing.T, retryAfter string) *scene {
	s := newScene(t)
	s.refuseOrders(http.StatusServiceUnavailable, "serverInternal", "not now", retryAfter)
	s.add(shop, "127.0.0.1")
	s.pass(2, time.Hour)
	s.Orders.Store(0)
	return s
}

// meetLimit has the CA refuse a new host because of its own domain's limit.
func (s *scene) meetLimit(host string) {
	s.refuseOrders(http.StatusTooManyRequests, "rateLimited", "too many certificates", "9000")
	s.add(host, "127.0.0.1")
	s.pass(1, awayPause)
}

func TestHostIsTriedWhenTheCADecidesOnAnother(t *testing.T) {
	s := refusedForAnHour(t, "")
	s.pass(3, awayPause)
	s.expect(shop, api.DomainFailed, outOfOrderText, 0)
	s.meetLimit("other.test")
	s.Intercept(nil)
	s.pass(1, 0)
	s.expect(shop, api.DomainValid, "", 2)
}

func TestHostIsTriedEarlyOnlyOnce(t *testing.T) {
	s := refusedForAnHour(t, "")
	for n := range 3 {
		s.meetLimit(fmt.Sprint("other", n, ".test"))
		s.refuseOrders(http.StatusServiceUnavailable, "serverInternal", "not this host", "")
		s.Orders.Store(0)
		s.pass(1, 0)
		if wasTried := s.Orders.Load() > 0; wasTried != (n == 0) {
			t.Errorf("after sign %d, the CA has got %d orders", n, s.Orders.Load())
		}
	}
}

func TestHostIsNotTriedEarlyAfterRetryAfter(t *testing.T) {
	s := refusedForAnHour(t, "7200")
	s.meetLimit("other.test")
	s.Intercept(nil)
	s.pass(1, 0)
	s.expect(shop, api.DomainFailed, outOfOrderText, 1)
}
