package fsm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func rateOf(key string, rate api.Rate) tenants.ChangeLimits {
	return tenants.ChangeLimits{Key: key, Default: key == "", Rate: &rate}
}

func TestLimits(t *testing.T) {
	h := twoNodes(t)
	f := func(command tenants.ChangeLimits, want string) {
		t.Helper()
		before := h.state.Tenants().RestrictionsRevision()
		h.must(command)
		if got := h.state.Tenants().LimitsOf([]byte("a")).Effective.String(); got != want || h.state.Tenants().RestrictionsRevision() == before {
			t.Errorf("got %q, want %q and a new revision", got, want)
		}
	}
	f(rateOf("", "50/s"), "rate 50/s")
	f(tenants.ChangeLimits{Key: "a", Bytes: new(int64(9))}, "rate 50/s, bytes 9")
	f(rateOf("a", "1/h"), "rate 1/h, bytes 9")
	f(rateOf("a", api.RateUnlimited), "bytes 9")
	f(tenants.ChangeLimits{LimitChange: api.ClearLimits([]byte("a"))}, "rate 50/s")
	f(rateOf("", api.RateUnlimited), "none")
	if list := h.state.Tenants().Limits(); len(list.Keys) != 0 || list.Default != (api.Limits{}) {
		t.Errorf("%+v remains", list)
	}
	for _, rate := range []api.Rate{"0/s", "5", "+5/s", "1.5/s", "5/d", "1000000001/s"} {
		h.refuse(api.CodeInvalid, rateOf("a", rate))
	}
}

func TestSuspensionByAnOperator(t *testing.T) {
	h := twoNodes(t)
	h.must(rateOf("a", "1/s"))
	h.must(tenants.SuspendKey{Key: "a", Reason: "unpaid"})
	h.must(failureOf(api.ServiceCrashed, "a"))
	for _, now := range []time.Time{time.UnixMilli(h.clock), time.UnixMilli(h.clock).AddDate(10, 0, 0)} {
		list := h.state.Tenants().Restrictions(now)
		if len(list.Keys) != 1 || !list.Keys[0].ByOperator || list.Keys[0].Reason != "unpaid" || list.WithoutKeys().Keys[0].Reason != "" {
			t.Errorf("at %v: %+v", now, list.Keys)
		}
	}
	h.must(tenants.ResumeKeys{Key: "a"})
	if h.restricted() != "" || h.state.Tenants().LimitsOf([]byte("a")).Own.Rate != "1/s" {
		t.Errorf("after resume: %q, %+v", h.restricted(), h.state.Tenants().Limits())
	}
}

func TestLimitsInSnapshots(t *testing.T) {
	h := twoNodes(t)
	h.must(rateOf("", "9/s"))
	h.must(rateOf("a", "1/s"))
	h.must(tenants.SuspendKey{Key: "b"})
	decoded, err := h.state.document().state()
	if err != nil {
		t.Fatal(err)
	}
	restored := twoNodes(t)
	restored.restoreState(decoded)
	if got, want := fmt.Sprint(restored.state.tenants.Limits), fmt.Sprint(h.state.tenants.Limits); got != want || restored.state.Tenants().RestrictionsRevision() == 0 {
		t.Errorf("after a restore: got %s, want %s", got, want)
	}
	rebuilt := newTxn(twoNodes(t).state, h.state.Index, Header{})
	rebuilt.tenants.Rebuild(decoded.Tenants())
	if got, want := fmt.Sprint(rebuilt.state.tenants.Limits), fmt.Sprint(h.state.tenants.Limits); got != want || rebuilt.state.Tenants().RestrictionsRevision() == 0 {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAMessageEndsWithItsSuspension(t *testing.T) {
	h := managed(t, 2)
	f := func(message *string, want string) {
		t.Helper()
		h.must(tenants.SuspendKey{Key: "a", Message: message})
		if list := h.state.Tenants().Restrictions(h.state.Time()); list.Keys[0].Message != want || list.WithoutKeys().Keys[0].Message != "" {
			t.Errorf("got %+v, want %q", list.Keys, want)
		}
	}
	f(new("à 10\u00a0h"), "à 10\u00a0h")
	f(nil, "à 10\u00a0h")
	f(new(""), "")
	f(new("soon"), "soon")
	h.must(tenants.ResumeKeys{Key: "a"})
	f(nil, "")
	for _, bad := range []string{"a\nb", strings.Repeat("a", api.SuspensionMessageMax+1)} {
		h.refuse(api.CodeInvalid, tenants.SuspendKey{Key: "a", Message: &bad})
	}
}
