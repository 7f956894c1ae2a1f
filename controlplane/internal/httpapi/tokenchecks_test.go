package httpapi

import (
	"encoding/json"
	"maps"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/tokens"
)

var trials = &tokenScope{zone: "cluster.test", Name: "trials", Prefix: "t-", Variables: []string{"TITLE"}, Programs: []string{"wiki"}}

func TestEachRouteOfTokensHasACheck(t *testing.T) {
	if checked := slices.Sorted(maps.Keys(tokenChecks)); !slices.Equal(checked, slices.Sorted(slices.Values(tokens.Routes))) {
		t.Errorf("the routes with a check are %q, and not %q", checked, tokens.Routes)
	}
}

// TestTokenChecksKnowEachField fails when a request gets a further field. Decide in tokenchecks.go whether a token may set it.
func TestTokenChecksKnowEachField(t *testing.T) {
	f := func(body any, want string) {
		t.Helper()
		var names []string
		for _, field := range reflect.VisibleFields(reflect.TypeOf(body)) {
			names = append(names, field.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%T has the fields %s", body, got)
		}
	}
	f(api.KeyCreation{}, "Key Program Env Limits Hosts")
	f(api.KeySuspension{}, "Key Reason Message Life")
	f(api.KeyResume{}, "Key All Life")
	f(api.LimitChange{}, "Key Default Rate Concurrency Bytes Memory Processes Life")
	f(api.KeyDelete{}, "Key Life")
	f(api.DomainAdd{}, "Host Key Certificate PrivateKey Force SkipDNSCheck Renew Redirect API")
	f(api.DomainRemove{}, "Host")
}

func TestTokenChecks(t *testing.T) {
	f := func(request, body string, want api.Code) {
		t.Helper()
		method, target, _ := strings.Cut(request, " ")
		r := httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body))
		var got api.Code
		if problem := trials.checkRequest(Endpoint{method, r.URL.Path}, r); problem != nil {
			got = problem.Code
		}
		if got != want {
			t.Errorf("%s %s: got %q, want %q", request, body, got, want)
		}
	}
	for _, path := range []string{"keys/create", "keys/suspend", "keys/resume", "keys/limits", "keys/delete", "domains/add"} {
		f("POST /v1/"+path, `{"key":"t-a"}`, "")
		f("POST /v1/"+path, `{"key":"t"}`, api.CodeForbidden)
		f("POST /v1/"+path, `{"key":"at-a"}`, api.CodeForbidden)
		f("POST /v1/"+path, `{}`, api.CodeInvalid)
	}
	for _, path := range []string{"show", "usage", "limits"} {
		f("GET /v1/keys/"+path+"?key=t-a", "", "")
		f("GET /v1/keys/"+path+"?key=paid", "", api.CodeForbidden)
		f("GET /v1/keys/"+path+"?key_hex=61", "", api.CodeForbidden)
		f("GET /v1/keys/"+path+"?key=t-a&key_hex=61", "", api.CodeInvalid)
	}
	f("POST /v1/keys/create", `{"key":"t-a","program":"wiki","env":["TITLE=a=b"]}`, "")
	f("POST /v1/keys/create", `{"key":"t-a","program":"shell"}`, api.CodeForbidden)
	f("POST /v1/keys/create", `{"key":"t-a","env":["TITLE=a","LD_PRELOAD=b"]}`, api.CodeForbidden)
	f("POST /v1/keys/create", `{"key":"t-a","env":["title=a"]}`, api.CodeForbidden)
	f("POST /v1/keys/resume", `{"key":"t-a","all":true}`, api.CodeForbidden)
	f("POST /v1/keys/limits", `{"key":"t-a","default":true}`, api.CodeForbidden)
	for _, field := range []string{"force", "api", "skip_dns_check"} {
		f("POST /v1/domains/add", `{"key":"t-a","`+field+`":true}`, api.CodeForbidden)
	}
	f("POST /v1/keys/create", `{"key":"t-a","hosts":["a.test","Proxy.Cluster.test."]}`, api.CodeForbidden)
	f("POST /v1/domains/add", `{"key":"t-a","host":"https://cluster.test/"}`, api.CodeForbidden)
	f("POST /v1/domains/add", `{"key":"t-a","host":"my-cluster.test"}`, "")
	f("POST /v1/keys/copy", `{}`, api.CodeForbidden)
}

func TestTokenSeesNoContent(t *testing.T) {
	const hidden = "hidden"
	detail := trials.detail(api.KeyDetail{
		Key: "t-a", Files: []api.KeyFile{{Name: hidden}}, Alarms: []api.Alarm{{Name: hidden}},
		Restriction: &api.Restriction{Status: api.KeySuspended, Reason: hidden},
		Process: &api.KeyProcess{Awake: true, Settings: &api.KeySettings{
			Program: "wiki", Env: []string{hidden}, Failed: []api.FailedStart{{Reason: hidden, Output: hidden}},
		}},
	})
	list := trials.restrictions(api.Restrictions{Keys: []api.Restriction{{Key: hidden}, {Key: "t-a", Reason: hidden}}})
	page := trials.page(api.KeyPage{Missing: []api.MissingSlots{{Reason: hidden}}})
	shown, err := json.Marshal([]any{detail, list, page})
	if err != nil || strings.Contains(string(shown), hidden) || detail.Process.Settings.Program != "wiki" || len(list.Keys) != 1 {
		t.Errorf("%s, %v", shown, err)
	}
}

func TestTokenExpires(t *testing.T) {
	f := func(expires time.Time, isValid bool) {
		t.Helper()
		state := new(fsm.State)
		state.Tenants().Tokens().List = []tenants.Token{{Expires: expires, Digest: "5e"}}
		if _, problem := validToken(state, "5e"); (problem == nil) != isValid {
			t.Errorf("a token that ends at %v: %v", expires, problem)
		}
	}
	f(time.Time{}, true)
	f(time.Now().Add(24*time.Hour), true)
	f(time.Now(), false)
}
