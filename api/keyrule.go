package api

import (
	"fmt"
	"strings"
)

// KeySource is the part of a request that a key rule reads.
type KeySource string

// Sources of the sharding key.
const (
	KeyFromHeader KeySource = "header"
	KeyFromPath   KeySource = "path"
	KeyFromQuery  KeySource = "query"
	KeyFromCookie KeySource = "cookie"
	KeyFromHost   KeySource = "host"
	KeyFromJSON   KeySource = "json"
	KeyFromURL    KeySource = "url"
	// KeyFromJSONPrefix is only for caches.
	KeyFromJSONPrefix KeySource = "json-prefix"
)

// KeyRule is one parsed rule of Settings.Keys.
//
//	header:X-Shard-Key         the value of that header, exactly as sent
//	path:/kv/{key}             one segment of the path, percent-decoded once
//	path:/kv/{key}/{rest...}   the same; the path may end after the segment, or continue
//	path:/files/{key...}       the rest of the path, percent-decoded once
//	query:tenant               the value of that query parameter, percent-decoded once ('+' stays '+')
//	query:tenant+space         the same, but '+' is a space, as in forms
//	cookie:session             the value of that cookie, exactly as sent
//	host:{key}.example.com     one label of the host name, in lower case
//	host:{key...}.example.com  all labels before the suffix, in lower case; without a suffix, the host name
//	json:/user/id              the string or integer at that JSON pointer (RFC 6901) in the body
//	json-prefix:512:/messages  a hash of the first 512 bytes of any value at that pointer, as they are written
//	url                        host, path and query, such as example.com/a?b=1; of a long URL, a prefix and a hash
//
// These are the meanings of stored rules. A cluster rewrites some rules before it stores them; see [StoredKeyRulesAt].
type KeyRule struct {
	Source  KeySource
	Name    string // of the header, parameter or cookie; the JSON pointer; empty for a path, host or URL
	Prefix  string // of the raw path before the key; it begins with "/"
	Suffix  string // of the raw path after the key, or of the host name; the latter begins with "."
	Rest    bool   // {key...}: the key is everything after Prefix, or before Suffix
	Subtree bool   // {rest...}: a path matches, too, if it continues with "/" after Suffix

	PlusIsSpace bool // +space: a '+' in the value of the query parameter is a space
	Length      int  // of a json-prefix rule, in bytes
	// IsLenient says that a rule on the body does not apply where it would refuse the request. Settings.KeyRules sets it among caches.
	IsLenient bool
}

// ReadsBody reports whether the rule looks for the key in the body.
func (r KeyRule) ReadsBody() bool { return r.Source == KeyFromJSON || r.Source == KeyFromJSONPrefix }

// keyRuleKind describes the key rules with one source.
type keyRuleKind struct {
	source KeySource
	// level is the FSM level that the cluster needs for such rules. Members of earlier versions refuse them, so a new kind
	// of rule needs a new level.
	level   int
	example string                             // for error messages
	place   string                             // where the key is, for error messages; the rule's Name follows
	parse   func(rest string) (KeyRule, error) // rest is the rule without its source and the colon
}

// subtreeLevel is the FSM level that path rules with {rest...} need.
const subtreeLevel = 5

// keyRuleKinds lists all kinds of key rules. A new kind also needs a case in shardkey.Request.apply, without which proxies
// ignore such rules. If its key is a part of the path or query, shardkey.AppendMasked must hide it from logs.
var keyRuleKinds = [...]keyRuleKind{
	{KeyFromHeader, 1, "header:Name", "the header ", parseHeaderRule},
	{KeyFromPath, 1, "path:/kv/{key}", "the path", parsePathRule},
	{KeyFromQuery, 1, "query:name", "the query parameter ", parseQueryRule},
	{KeyFromCookie, 4, "cookie:name", "the cookie ", parseCookieRule},
	{KeyFromHost, 4, "host:{key}.example.com", "the name in Host", parseHostRule},
	{KeyFromJSON, 4, "json:/pointer", "the body at ", parseJSONRule},
	{KeyFromURL, CacheLevel, "url", "the URL", parseURLRule},
	{KeyFromJSONPrefix, FreshKeysLevel, "json-prefix:512:/pointer", "the body at ", parseJSONPrefixRule},
}

// noKeyLevels lists the values of NoKey, with the FSM level that the cluster needs for each.
var noKeyLevels = map[NoKey]int{NoKeyReject: 1, NoKeyAny: 1, NoKeySticky: 4, NoKeyNew: FreshKeysLevel}

func keyRuleKindOf(source KeySource) (keyRuleKind, bool) {
	for _, kind := range keyRuleKinds {
		if kind.source == source {
			return kind, true
		}
	}
	return keyRuleKind{}, false
}

// KeysLevel returns the FSM level that a cluster needs for its key rules and the NoKey setting, and which of them needs
// it, such as "cookie:session" or "no-key=sticky". Values that are not valid need level 1.
func KeysLevel(rules []string, noKey NoKey) (level int, setting string) {
	level, setting = max(1, noKeyLevels[noKey]), "no-key="+string(noKey)
	for _, rule := range rules {
		source, _, _ := strings.Cut(rule, ":")
		kind, _ := keyRuleKindOf(KeySource(source))
		needed := kind.level
		if kind.source == KeyFromPath && strings.HasSuffix(rule, restOfPath) {
			needed = subtreeLevel
		}
		if kind.source == KeyFromQuery && strings.Contains(rule, "+") {
			needed = CacheLevel
		}
		if needed > level {
			level, setting = needed, rule
		}
	}
	return level, setting
}

// ParseKeyRule parses one rule.
func ParseKeyRule(text string) (KeyRule, error) {
	if text == string(KeyFromURL) {
		return KeyRule{Source: KeyFromURL}, nil
	}
	source, rest, found := strings.Cut(text, ":")
	if !found {
		var examples []string
		for _, kind := range keyRuleKinds {
			examples = append(examples, kind.example)
		}
		return KeyRule{}, fmt.Errorf("key rule %q has no colon; write one of %s", Truncate(text), strings.Join(examples, ", "))
	}
	kind, known := keyRuleKindOf(KeySource(source))
	if !known {
		var sources []string
		for _, kind := range keyRuleKinds {
			sources = append(sources, string(kind.source))
		}
		return KeyRule{}, fmt.Errorf("key rule %q begins with none of %s", Truncate(text), strings.Join(sources, ", "))
	}
	rule, err := kind.parse(rest)
	if err != nil {
		return KeyRule{}, fmt.Errorf("key rule %q: %w", Truncate(text), err)
	}
	rule.Source = kind.source
	return rule, nil
}

// ParseKeyRules parses the rules of a cluster. It refuses two equal ones.
func ParseKeyRules(texts []string) ([]KeyRule, *Problem) {
	if problem := ValidateKeyRules(texts); problem != nil {
		return nil, problem
	}
	rules := make([]KeyRule, 0, len(texts))
	for i, text := range texts {
		field := fmt.Sprintf("keys[%d]", i)
		rule, err := ParseKeyRule(text)
		if err != nil {
			return nil, NewProblem(CodeInvalid, "%v", err).InField(field)
		}
		for _, earlier := range rules {
			if earlier.equal(rule) {
				return nil, NewProblem(CodeInvalid, "key rule %q is there twice", Truncate(text)).InField(field)
			}
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// equal reports whether two rules read the same value. Neither the case of header names nor the meaning of '+' matters.
func (r KeyRule) equal(other KeyRule) bool {
	r.PlusIsSpace = other.PlusIsSpace
	if r.Source == KeyFromHeader && strings.EqualFold(r.Name, other.Name) {
		r.Name = other.Name
	}
	return r == other
}

// Place returns where in a request the rule looks for the key, for error messages: "the cookie session".
func (r KeyRule) Place() string {
	kind, _ := keyRuleKindOf(r.Source)
	return kind.place + r.Name
}

// NoKey says what a proxy does with a request without a sharding key.
type NoKey string

const (
	// NoKeyReject answers 400 no_key.
	NoKeyReject NoKey = "reject"
	// NoKeyAny sends the request to any node that is up. The proxy refuses a path below /.stead/, except in mode none.
	NoKeyAny NoKey = "any"
	// NoKeySticky gives the client its own key, in a cookie. Its name is KeyCookie, unless the proxies are configured to use
	// another one. The proxy reads that cookie only if no key rule applies.
	NoKeySticky NoKey = "sticky"
	// NoKeyNew gives the request a random key of 32 hex digits. A server that names what it creates by that key gets the later requests for it.
	NoKeyNew NoKey = "new"
)

// KeyCookie is the default name of the cookie with a key that a proxy generated for the client.
const KeyCookie = "stead-key"

// Validate refuses any other value than those above.
func (n NoKey) Validate() *Problem {
	if noKeyLevels[n] == 0 {
		return NewProblem(CodeInvalid, "%q is none of reject, any, sticky, new", Truncate(string(n))).InField("no_key")
	}
	return nil
}
