package keyalarms

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// TestAddKeyWithURLRule: an alarm gets the host of its key, and cannot be for another URL.
func TestAddKeyWithURLRule(t *testing.T) {
	f := func(rules, path, key, want string) {
		t.Helper()
		alarm := api.Alarm{Path: path}
		problem := addKey(&ring.View{Settings: api.Settings{Keys: strings.Fields(rules)}}, []byte(key), &alarm)
		got := fmt.Sprint(alarm.Headers)
		if problem != nil {
			got = string(problem.Code)
		}
		if got != want {
			t.Errorf("%s for %q by %s: got %s, want %s", path, key, rules, got, want)
		}
	}
	f("url", "/a?b=1,2", "example.com/a?b=1,2", "map[Host:example.com]")
	f("url", "/a", "/a", "map[]")
	f("url", "/b", "example.com/a", "invalid")
	f("header:Tenant url", "/b", "acme", "map[Tenant:acme]")
}

func TestAlarmOfGroupNamesOneOfItsKeys(t *testing.T) {
	view := &ring.View{Settings: api.Settings{Keys: []string{"path:/kv/{key}"}, Groups: 10}}
	for group, isAccepted := range map[string]bool{"group-02-of-10": true, "group-03-of-10": false} {
		if problem := addKey(view, []byte(group), &api.Alarm{Path: "/kv/acme"}); (problem == nil) != isAccepted {
			t.Errorf("an alarm of %s for acme: %v", group, problem)
		}
	}
}
