package api

import (
	"strings"
	"testing"
)

func TestSessionRules(t *testing.T) {
	for text, want := range map[Sessions]SessionRule{
		"cookie": {Source: SessionInCookie}, "header:Mcp-Session-Id": {SessionInHeader, "Mcp-Session-Id"}, "location:/a/b/": {SessionInLocation, "/a/b/"},
	} {
		if got, problem := text.Rule(); got != want || problem != nil {
			t.Errorf("%s: got %v, %v", text, got, problem)
		}
	}
	for _, text := range []Sessions{
		"on", "cookie:sid", "cookie:", "header", "header:", "header:a b", "header:Stead-Key", "header:Connection", "header:set-cookie", "location:",
		"location:/", "location://", "location:/files", "location:files/", "location:/a//b/", "location:/a/../", "location:/{key}/", "location:/.stead/",
		Sessions("header:" + strings.Repeat("a", KeyRuleLengthMax)),
	} {
		if _, problem := text.Rule(); problem == nil || problem.Code != CodeInvalid {
			t.Errorf("%s: got %v", text, problem)
		}
	}
}

func TestNewServiceWithSessions(t *testing.T) {
	settings, problem := ServiceAdd{Name: "a", Sessions: "cookie"}.Settings()
	if problem != nil || settings.State != StateNone || len(settings.Keys) > 0 || !settings.HasSessions() {
		t.Errorf("got %+v, %v", settings, problem)
	}
	for _, add := range []ServiceAdd{{Keys: KeysDefault}, {NoKey: NoKeySticky}, {State: StateManaged}, {Cache: true}, {Stateless: true}} {
		add.Name, add.Sessions = "a", "cookie"
		if _, problem := add.Settings(); problem == nil {
			t.Errorf("%+v is accepted", add)
		}
	}
}
