package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func failureOf(failure api.ServiceFailure, keys string) tenants.ReportSuspects {
	return tenants.ReportSuspects{Node: "n1", Failure: failure, Keys: strings.Fields(keys)}
}

// restricted lists suspects by their key, and suspended keys with the length of their suspension.
func (h *script) restricted() string {
	var words []string
	for _, key := range h.state.Tenants().Restrictions(time.UnixMilli(h.clock)).Keys {
		if key.Status == api.KeySuspended {
			key.Key += ":" + key.Until.Sub(key.Since).String()
		}
		words = append(words, key.Key)
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// TestBlame: a step is a failure with its keys, a time that passes, or a key that is resumed.
func TestBlame(t *testing.T) {
	f := func(steps, want string) {
		t.Helper()
		h := twoNodes(t)
		for step := range strings.SplitSeq(steps, ", ") {
			what, keys, _ := strings.Cut(step, " ")
			if wait, err := time.ParseDuration(what); err == nil {
				h.clock += wait.Milliseconds()
			} else if what == "resume" {
				h.must(tenants.ResumeKeys{Key: keys, All: keys == ""})
			} else {
				h.must(failureOf(api.ServiceFailure(what), keys))
			}
		}
		if got := h.restricted(); got != want {
			t.Errorf("%s: got %q, want %q", steps, got, want)
		}
	}
	f("crashed a", "a:1m0s")
	f("froze a", "a:1m0s")
	f("killed a", "a:10s")
	f("unclear a", "a")
	f("unclear a, unclear a", "a:10s")
	f("crashed a, 61s", "")
	f("crashed a, crashed a", "a:1m0s") // the request began before the suspension
	f("crashed a, crashed b a", "a:1m0s b")

	f("crashed a b c", "a b c")
	f("killed a b c, 31s", "")
	f("crashed a b c, crashed x b y", "b:1m0s")
	f("crashed a b c, crashed b a", "a b:1m0s") // a has outlasted its turn
	f("crashed a b c, crashed b a, crashed x a", "a:1m0s b:1m0s")
	f("crashed a b, crashed x y, crashed a", "a:1m0s x y")
	f("crashed a b, 5m, crashed x b", "b:10s x")
	f("crashed a b, 5m, crashed a b", "a b")
	f("crashed a b, crashed a, 5m, crashed x b", "b x") // b was acquitted

	f("crashed a, 61s, crashed a", "a:4m0s")
	f("crashed a, resume a", "")
	f("crashed a, crashed b c, resume", "")
	f("crashed a, resume a, crashed x a, resume a, crashed a", "a:16m0s x")
	f(strings.Repeat("crashed a, resume a, ", 40)+"crashed a", "a:24h0m0s")
	f("crashed a, 63m, crashed a", "a:1m0s")
}

func TestInvalidSuspects(t *testing.T) {
	h := twoNodes(t)
	for _, keys := range []string{"", "a a", "a%", strings.Repeat("a", api.KeyLengthMax+1)} {
		h.refuse(api.CodeInvalid, failureOf(api.ServiceCrashed, keys))
	}
	h.refuse(api.CodeInvalid, failureOf("melted", "a"))
	report := failureOf(api.ServiceCrashed, "a")
	report.Detail = "\x1b[2J"
	h.refuse(api.CodeInvalid, report)
	h.refuse(api.CodeNodeUnknown, tenants.ReportSuspects{Node: "n9"})
	h.refuse(api.CodeNotFound, tenants.ResumeKeys{Key: "a"})
	h.refuse(api.CodeInvalid, tenants.ResumeKeys{})
	h.refuse(api.CodeInvalid, tenants.ResumeKeys{Key: "a", All: true})
}

// TestManySuspects: they displace each other, not a suspended key. A snapshot has all of them.
func TestManySuspects(t *testing.T) {
	h := twoNodes(t)
	h.must(failureOf(api.ServiceKilled, "bad"))
	if change := h.newest(); change.Key != "bad" || strings.Contains(fmt.Sprint(change.API()), "bad") {
		t.Errorf("the history has %+v, and shows %+v to all", change, change.API())
	}
	for round := range 5 {
		var keys strings.Builder
		for i := range api.SuspectsMax {
			fmt.Fprintf(&keys, "k%d-%d ", round, i)
		}
		h.must(failureOf(api.ServiceCrashed, keys.String()))
	}
	list := h.state.Tenants().Restrictions(h.state.Time())
	if len(list.Keys) != api.RestrictionsMax || list.Keys[0].Key != "bad" {
		t.Errorf("there are %d keys, the first is %+v", len(list.Keys), list.Keys[0])
	}
	decoded, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil || !reflect.DeepEqual(decoded.Tenants().Restrictions(h.state.Time()), list) {
		t.Errorf("the snapshot has other keys: %v", err)
	}
}
