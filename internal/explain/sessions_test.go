package explain

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/sessions"
)

func TestExplainSession(t *testing.T) {
	settings := api.Settings{
		Service: "shop", Added: true, State: api.StateNone, Keys: []string{"header:X-Id"}, NoKey: api.NoKeyReject,
		SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("5a", 16),
	}
	table := ring.NewTable("5c1a7f0e5c1a7f0e5c1a7f0e5c1a7f0e", api.SlotBitsMin, 1)
	table.Nodes = []ring.Node{{ID: "n1", Address: "127.0.0.1:1", Status: ring.StatusDraining}}
	f := func(setting api.Sessions, target, header, wantID, wantWhy string) {
		t.Helper()
		settings.Sessions = setting
		view, errView := ring.NewView(settings, table)
		request, err := Parse("GET", target, []string{header}, 0)
		if errView != nil || err != nil {
			t.Fatal(errView, err)
		}
		found, err := Explain(view, request, nil, api.KeyCookie)
		id := found.Key
		if found.Session != nil {
			id = found.Session.ID
		}
		if err != nil || id != wantID || !strings.Contains(found.Why, wantWhy) {
			t.Errorf("%s %s: got %+v, %v", target, header, found, err)
		}
	}
	n1, gone := sessions.TagOf(settings.HashKey, "n1").String(), sessions.TagOf(settings.HashKey, "n2").String()
	f("header:X-Id", "/", "X-Id: "+n1+"~a", "a", "names n1, which keeps its sessions")
	f("header:X-Id", "/", "X-Id: "+gone+"~a", "a", "404")
	f("header:X-Id", "/", "X-Id: a", "a", "former rules")
	f("header:X-Id", "/", "A: b", "", "by weight")
	f("location:/files/", "/files/"+n1+"~a/b", "A: b", "a", "names n1")
	f("cookie", "/", "Cookie: stead-session-shop="+n1, "", "names n1")
	f("cookie", "/", "Cookie: stead-session="+n1, "", "by weight") // that of the first service
}
