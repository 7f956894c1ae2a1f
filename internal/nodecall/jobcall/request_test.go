package jobcall

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestRequestFor(t *testing.T) {
	f := func(rules, path, key, want string) {
		t.Helper()
		alarm, problem := RequestFor(api.Settings{Keys: strings.Fields(rules)}, api.JobRequest{Path: path}, []byte(key))
		got := fmt.Sprint(alarm.Path, " ", alarm.Headers)
		if problem != nil {
			got = string(problem.Code)
		}
		if got != want {
			t.Errorf("%s for %q by %s: got %s, want %s", path, key, rules, got, want)
		}
	}
	f("query:k", "/?k={key}", "a b+c", "/?k=a%20b%2Bc map[]")
	f("query:k+space", "/?k={key}", "a b+c", "/?k=a%20b%2Bc map[]")
	f("query:k+space", "/migrate", "acme", "/migrate map[]")
	f("path:/t/{key}", "/t/{key}", "a;jsessionid=1", "/t/a%3Bjsessionid%3D1 map[]")
	f("header:Tenant url", "/migrate", "acme", "/migrate map[Tenant:acme]")
	f("url", "/migrate", "example.com/a", "bad_key")
}

func TestRequestForGroup(t *testing.T) {
	settings := api.Settings{Keys: []string{"path:/kv/{key}"}, Groups: 10}
	for path, isAccepted := range map[string]bool{"/kv/{key}": true, "/kv/acme": true, "/kv/group-03-of-10": false} {
		if _, problem := RequestFor(settings, api.JobRequest{Path: path}, []byte("group-02-of-10")); (problem == nil) != isAccepted {
			t.Errorf("%s: %v", path, problem)
		}
	}
}
