package api

import "testing"

// TestKeyRuleLevels holds the level of every kind of key rule. A level never changes once it is released. A new kind
// needs a new level: members of earlier versions refuse it, so the cluster must not accept it before all are upgraded.
func TestKeyRuleLevels(t *testing.T) {
	levels := map[KeySource]int{
		KeyFromHeader: 1, KeyFromPath: 1, KeyFromQuery: 1,
		KeyFromCookie: 4, KeyFromHost: 4, KeyFromJSON: 4,
		KeyFromURL: 17, KeyFromJSONPrefix: 18,
	}
	if len(keyRuleKinds) != len(levels) {
		t.Errorf("there are %d kinds of key rules, and this test knows %d", len(keyRuleKinds), len(levels))
	}
	for _, kind := range keyRuleKinds {
		if kind.level != levels[kind.source] {
			t.Errorf("%s needs level %d, want %d", kind.source, kind.level, levels[kind.source])
		}
		rule, err := ParseKeyRule(kind.example)
		if err != nil || rule.Source != kind.source {
			t.Errorf("the example %s parses as %+v, %v", kind.example, rule, err)
		}
		if level, setting := KeysLevel([]string{"header:A", kind.example}, NoKeyReject); level != kind.level || level > 1 && setting != kind.example {
			t.Errorf("%s needs level %d for %s", kind.example, level, setting)
		}
	}
	for _, rule := range []string{"path:/kv/{key}/{rest...}", "path:/kv/{key}/a/{rest...}"} {
		if level, setting := KeysLevel([]string{"header:A", rule, "cookie:a"}, NoKeySticky); level != 5 || setting != rule {
			t.Errorf("%s needs level %d for %s", rule, level, setting)
		}
	}
	if level, setting := KeysLevel([]string{"query:a", "query:b+space"}, NoKeyReject); level != 17 || setting != "query:b+space" {
		t.Errorf("query:b+space needs level %d for %s", level, setting)
	}
	if level, _ := KeysLevel([]string{"path:/kv/{key}/", "path:/kv/{key...}"}, NoKeyReject); level != 1 {
		t.Errorf("path rules of the first level need level %d", level)
	}
}
