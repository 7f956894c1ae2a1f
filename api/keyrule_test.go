package api_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestParseKeyRule(t *testing.T) {
	f := func(text string, want api.KeyRule) {
		t.Helper()
		got, err := api.ParseKeyRule(text)
		if err != nil || got != want {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
	f("header:X-Shard-Key", api.KeyRule{Source: api.KeyFromHeader, Name: "X-Shard-Key"})
	f("header:cookie", api.KeyRule{Source: api.KeyFromHeader, Name: "cookie"})
	f("query:tenant", api.KeyRule{Source: api.KeyFromQuery, Name: "tenant"})
	f("query:a[b]", api.KeyRule{Source: api.KeyFromQuery, Name: "a[b]"})
	f("query:tenant+space", api.KeyRule{Source: api.KeyFromQuery, Name: "tenant", PlusIsSpace: true})
	f("query:tenant+plus", api.KeyRule{Source: api.KeyFromQuery, Name: "tenant"})
	f("path:/kv/{key}", api.KeyRule{Source: api.KeyFromPath, Prefix: "/kv/"})
	f("path:/{key}", api.KeyRule{Source: api.KeyFromPath, Prefix: "/"})
	f("path:/v1/{key}/items", api.KeyRule{Source: api.KeyFromPath, Prefix: "/v1/", Suffix: "/items"})
	f("path:/v1/{key}/", api.KeyRule{Source: api.KeyFromPath, Prefix: "/v1/", Suffix: "/"})
	f("path:/v1/{key}/{rest...}", api.KeyRule{Source: api.KeyFromPath, Prefix: "/v1/", Subtree: true})
	f("path:/v1/{key}/a/{rest...}", api.KeyRule{Source: api.KeyFromPath, Prefix: "/v1/", Suffix: "/a", Subtree: true})
	f("path:/files/{key...}", api.KeyRule{Source: api.KeyFromPath, Prefix: "/files/", Rest: true})
	f("path:/{key...}", api.KeyRule{Source: api.KeyFromPath, Prefix: "/", Rest: true})
	f("cookie:session", api.KeyRule{Source: api.KeyFromCookie, Name: "session"})
	f("cookie:__Host-sid", api.KeyRule{Source: api.KeyFromCookie, Name: "__Host-sid"})
	f("host:{key}.example.com", api.KeyRule{Source: api.KeyFromHost, Suffix: ".example.com"})
	f("host:{key...}.a-b_c.1", api.KeyRule{Source: api.KeyFromHost, Suffix: ".a-b_c.1", Rest: true})
	f("host:{key...}", api.KeyRule{Source: api.KeyFromHost, Rest: true})
	f("json:/user/id", api.KeyRule{Source: api.KeyFromJSON, Name: "/user/id"})
	f("url", api.KeyRule{Source: api.KeyFromURL})
	f("json:/", api.KeyRule{Source: api.KeyFromJSON, Name: "/"})
	f("json:/a~1b/~0/0/größe", api.KeyRule{Source: api.KeyFromJSON, Name: "/a~1b/~0/0/größe"})
}

func TestParseKeyRuleRefuses(t *testing.T) {
	f := func(text, part string) {
		t.Helper()
		if _, err := api.ParseKeyRule(text); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%s: got %v, want %q", text, err, part)
		}
	}
	f("", "no colon")
	f("X-Shard-Key", "no colon")
	f("body:/id", "begins with none")
	f("Header:X", "begins with none")
	f("host", "no colon")
	f("url:", "without a colon")
	f("url:/a", "without a colon")
	f("cookie:", "not a cookie name")
	f("cookie:a b", "not a cookie name")
	f("cookie:a=b", "not a cookie name")
	f("cookie:sitzung-ä", "not a cookie name")
	f("host:", "neither {key}")
	f("host:{key}", "neither {key}")
	f("host:example.com", "neither {key}")
	f("host:api-{key}.example.com", "neither {key}")
	f("host:{key}example.com", "not a dot and a domain")
	f("host:{key}.", "not a dot and a domain")
	f("host:{key}..com", "not a dot and a domain")
	f("host:{key}.Example.com", "not a dot and a domain")
	f("host:{key}.example.com.", "not a dot and a domain")
	f("host:{key}.example.com:80", "not a dot and a domain")
	f("host:{key}.{key}", "not a dot and a domain")
	f("host:{key...}.", "not a dot and a domain")
	f("host:{key...}{key}", "not a dot and a domain")
	f("json:", "not a JSON pointer")
	f("json:id", "not a JSON pointer")
	f("json:#/id", "not a JSON pointer")
	f("json:/user id", "not a JSON pointer")
	f("json:/a\x00", "not a JSON pointer")
	f("json:/a\xff", "not a JSON pointer")
	f("json:/a~", "~0")
	f("json:/a~2", "~0")
	f("json:/~0~", "~0")
	f("header:", "not a header name")
	f("header:X Key", "not a header name")
	f("header:X-Schlüssel", "not a header name")
	f("header:stead-slot", "belong to the proxy")
	f("header:connection", "one connection")
	f("header:Host", "one connection")
	f("query:", "not a plain")
	f("query:a&b", "not a plain")
	f("query:a%20b", "not a plain")
	f("query:ä", "not a plain")
	f("query:+space", "not a plain")
	f("query:a+b", "+space or +plus")
	f("query:a+plus+space", "not a plain")
	f("query:a+space+plus", "not a plain")
	f("path:", "not a path")
	f("path:kv/{key}", "not a path")
	f("path:/kv?{key}", "not a path")
	f("path:/k v/{key}", "not a path")
	f("path:/kv", "exactly one")
	f("path:/kv-{key}", "exactly one")
	f("path:/kv/{key}x", "exactly one")
	f("path:/{key}/{key}", "exactly one")
	f("path:/{id}/{key}", "exactly one")
	f("path:/{rest...}", "exactly one")
	f("path:/{rest...}/{key}", "exactly one")
	f("path:/{key}{rest...}", "exactly one")
	f("path:/{key}/a{rest...}", "only other placeholder")
	f("path:/{key}/{rest...}/", "only other placeholder")
	f("path:/{key}/{rest...}/{rest...}", "only other placeholder")
	f("path:/{key}/{path...}", "only other placeholder")
	f("path:/{key}/{id}/x", "only other placeholder")
	f("path:/{key...}/{rest...}", "exactly one")
	f("path:/kv{key...}", "must follow a /")
	f("path:/{key}/{key...}", "must follow a /")
	f("path:/{key...}/x", "exactly one")
}

func TestParseKeyRules(t *testing.T) {
	f := func(texts []string, field string) {
		t.Helper()
		rules, problem := api.ParseKeyRules(texts)
		switch {
		case problem == nil && (field != "" || len(rules) != len(texts)):
			t.Errorf("%q: got %+v", texts, rules)
		case problem != nil && (problem.Field != field || problem.Code != api.CodeInvalid):
			t.Errorf("%q: got %v", texts, problem)
		}
	}
	f([]string{"header:X-Shard-Key", "path:/kv/{key}"}, "")
	f(nil, "") // of a stateless service
	f([]string{"json-prefix:512:/a:b"}, "")
	f([]string{"json-prefix:/a"}, "keys[0]")
	f([]string{"json-prefix:65537:/a"}, "keys[0]")
	f(make([]string, api.KeyRulesMax+1), "keys")
	f([]string{"query:a", ""}, "keys[1]")
	f([]string{"query:a", "query:" + strings.Repeat("b", api.KeyRuleLengthMax)}, "keys[1]")
	f([]string{"query:a", "nonsense"}, "keys[1]")
	f([]string{"query:a", "query:b", "query:a"}, "keys[2]")
	f([]string{"cookie:a", "cookie:A", "header:a", "json:/a", "host:{key}.a", "host:{key...}.a"}, "")
	f([]string{"query:a", "query:a+space"}, "keys[1]")
	f([]string{"cookie:a", "cookie:a"}, "keys[1]")
}

func TestStoredKeyRules(t *testing.T) {
	f := func(rules, current, want []string) {
		t.Helper()
		given := slices.Clone(rules)
		if got := api.StoredKeyRules(rules, current); !slices.Equal(got, want) || !slices.Equal(rules, given) {
			t.Errorf("%q becomes %q, want %q", given, got, want)
		}
		if got := api.StoredKeyRules(want, current); !slices.Equal(got, want) {
			t.Errorf("%q becomes %q", want, got)
		}
	}
	f(nil, nil, nil)
	f([]string{"path:/t/{key}/", "path:/t/{key}/a/"}, nil, []string{"path:/t/{key}/{rest...}", "path:/t/{key}/a/{rest...}"})
	f([]string{"path:/t/{key}/", "path:/t/{key}/a/"}, []string{"path:/t/{key}/a/"}, []string{"path:/t/{key}/{rest...}", "path:/t/{key}/a/"})
	same := []string{"path:/t/{key}", "path:/t/{key...}", "json:/{key}/", "path:/t/", "header:X"}
	f(same, nil, same)
}

func TestStoredQueryRules(t *testing.T) {
	f := func(level int, rules, current, want string) {
		t.Helper()
		stored := api.StoredKeyRulesAt(level, strings.Fields(rules), strings.Fields(current))
		if got := strings.Join(stored, " "); got != want {
			t.Errorf("at level %d, %q becomes %q, want %q", level, rules, got, want)
		}
		if again := api.StoredKeyRules(strings.Fields(rules), stored); !slices.Equal(again, stored) {
			t.Errorf("a process with %q expects %q, and the cluster has %q", rules, again, stored)
		}
	}
	f(17, "query:a", "", "query:a+space")
	f(17, "query:a", "query:a+space", "query:a+space")
	f(17, "query:a query:b", "query:a", "query:a query:b+space")
	f(17, "query:a+space", "query:a", "query:a+space")
	f(17, "query:a+plus", "", "query:a")
	f(17, "query:a+plus", "query:a+space", "query:a")
	f(16, "query:a query:b query:c+plus", "query:a", "query:a query:b query:c")
	f(16, "query:a+space", "", "query:a+space") // which the cluster refuses

	same := "header:a+plus json:/a+plus query:a&b query:+plus query:a+space+plus query:" + strings.Repeat("n", api.KeyRuleLengthMax-len("query:"))
	f(17, same, "", same)
}

func TestMovesKeys(t *testing.T) {
	f := func(noKey api.NoKey, keys string, nextNoKey api.NoKey, next, want string) {
		t.Helper()
		old := api.Settings{Keys: strings.Fields(keys), NoKey: noKey}
		if got := old.MovesKeys(api.Settings{Keys: strings.Fields(next), NoKey: nextNoKey}); got != want {
			t.Errorf("%s %s to %s %s: got %q, want %q", keys, noKey, next, nextNoKey, got, want)
		}
	}
	f(api.NoKeyReject, "a b", api.NoKeyReject, "a b", "")
	f(api.NoKeyReject, "a b", api.NoKeyReject, "a b c d", "")
	f(api.NoKeyReject, "a b", api.NoKeySticky, "a b c", "")
	f(api.NoKeyReject, "a b", api.NoKeyReject, "c a b", "keys")
	f(api.NoKeyReject, "a b", api.NoKeyReject, "b a", "keys")
	f(api.NoKeyReject, "a b", api.NoKeyReject, "a", "keys")
	f(api.NoKeyReject, "a b", api.NoKeyReject, "a c", "keys")
	f(api.NoKeyReject, "a b", api.NoKeyReject, "a c b", "keys")
	f(api.NoKeyAny, "a", api.NoKeyAny, "a b", "keys")
	f(api.NoKeyAny, "a", api.NoKeyReject, "a b", "keys")
	f(api.NoKeySticky, "a", api.NoKeySticky, "a b", "keys")
	f(api.NoKeySticky, "a", api.NoKeyAny, "a", "no_key")
	f(api.NoKeyAny, "a", api.NoKeyReject, "a", "")
}

// FuzzParseKeyRule writes each parsed rule as text again and compares it with the input.
func FuzzParseKeyRule(f *testing.F) {
	for _, text := range []string{
		"header:X-Shard-Key", "query:tenant", "path:/kv/{key}", "path:/a/{key}/b", "path:/files/{key...}", "path:/a/{key}/b/{rest...}", "json:/id", "path:/{key}{key...}",
		"cookie:sid", "host:{key}.example.com", "host:{key...}", "json:/a~0b/~1", "query:a+space", "query:a+plus", "url", "url:",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rule, err := api.ParseKeyRule(text)
		if err != nil {
			return
		}
		written := string(rule.Source) + ":" + rule.Name
		if rule.Source == api.KeyFromPath || rule.Source == api.KeyFromHost {
			placeholder := map[bool]string{true: "{key...}", false: "{key}"}[rule.Rest]
			written += rule.Prefix + placeholder + rule.Suffix
			if rule.Subtree {
				written += "/{rest...}"
			}
		}
		if rule.Source == api.KeyFromURL {
			written = string(rule.Source)
		}
		if rule.PlusIsSpace {
			written += "+space"
		} else if rule.Source == api.KeyFromQuery && text != written {
			written += "+plus"
		}
		if written != text {
			t.Errorf("%q was read as %q", text, written)
		}
		if strings.ContainsAny(text, " \t\r\n\x00") {
			t.Errorf("%q has blanks", text)
		}
		stored := api.StoredKeyRules([]string{text}, nil)
		if _, err := api.ParseKeyRule(stored[0]); err != nil || !slices.Equal(api.StoredKeyRules([]string{text}, stored), stored) {
			t.Errorf("%q is stored as %q: %v", text, stored, err)
		}
	})
}
