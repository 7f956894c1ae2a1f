package keyalarms

import (
	"bytes"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// These fields describe one request, its sender's software or its response. An alarm does not inherit them.
var (
	ownHeaders = []string{
		"Accept", "Cache-Control", "Date", "Digest", api.HeaderIdempotencyKey, "Origin", "Pragma", "Prefer", "Priority", "Range", "Referer",
		"Repr-Digest", "Traceparent", "Tracestate", "User-Agent", "Via",
	}
	ownHeaderPrefixes = []string{"Accept-", "Content-", "If-", "Sec-"}
)

// inheritHeaders gives a client's alarm the header of the request that schedules it. That has passed gateway and proxy, and what the client
// has written into the alarm has not: it must not replace a field that they have set, in any spelling. A gateway may set secrets, so the
// inherited fields are hidden.
func inheritHeaders(view *ring.View, key []byte, alarm *api.Alarm, header http.Header) *api.Problem {
	inherited, problem := inheritable(header)
	if problem != nil {
		return problem
	}
	written := alarm.Headers
	alarm.Headers = maps.Clone(inherited)
	for name, value := range written {
		isReplaced := wire.KindOf(name).DescribesClient()
		for other := range inherited {
			isReplaced = isReplaced || wire.SameName([]byte(name), other)
		}
		if !isReplaced {
			alarm.Headers[name] = value
		}
	}
	maps.DeleteFunc(inherited, func(name, value string) bool { return written[name] == value }) // the client knows these
	alarms.Hide(alarm, slices.Sorted(maps.Keys(inherited)))
	return addKey(view, key, alarm) // the key may have been in a field that is replaced
}

// inheritable returns the fields of a request that its alarm gets.
func inheritable(header http.Header) (map[string]string, *api.Problem) {
	fields, size := make(map[string]string), 0
	for name, values := range header {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if !wire.KindOf(name).IsEndToEnd() || slices.Contains(ownHeaders, name) || slices.ContainsFunc(ownHeaderPrefixes, hasPrefix) {
			continue
		}
		separator := ", "
		if name == "Cookie" {
			separator = "; "
		}
		fields[name] = strings.Join(values, separator)
		if !utf8.ValidString(fields[name]) {
			return nil, api.NewProblem(api.CodeInvalid, "an alarm gets the headers of this request, and %s is not UTF-8", api.Truncate(name))
		}
		if size += len(name) + len(fields[name]); size > api.AlarmHeadMax {
			return nil, api.NewProblem(api.CodeTooLarge, "an alarm gets the headers of this request, which may have at most %d bytes", api.AlarmHeadMax)
		}
	}
	return fields, nil
}

// addKey makes the request of an alarm one for the key, as clients send it: it adds the header or cookie in which the service expects the
// key. It returns a problem if the request has another key, because proxies would send it to another node.
func addKey(view *ring.View, key []byte, alarm *api.Alarm) *api.Problem {
	rules, problem := api.ParseKeyRules(view.Settings.Keys)
	if problem != nil {
		return problem
	}
	found, rule, err := shardkey.ExtractFromAlarm(rules, alarm)
	isByURL := err == nil && rules[rule].Source == api.KeyFromURL
	if isByURL && !bytes.Equal(found, key) { // that rule also applies to a request that lacks its key
		putKey(rules, string(key), alarm)
		found, rule, err = shardkey.ExtractFromAlarm(rules, alarm)
	}
	switch {
	case errors.Is(err, shardkey.ErrNoKey):
		putKey(rules, string(key), alarm)
		return nil
	case err != nil:
		return endpoint.ProblemOf(err)
	case !bytes.Equal(view.Settings.Groups.Of(found), key):
		return api.NewProblem(api.CodeInvalid, "the request has the key %q by the rule %s, but the alarm is for %q",
			api.Truncate(string(found)), view.Settings.Keys[rule], api.Truncate(string(key)))
	default:
		return nil
	}
}

// putKey adds the header, cookie or host of the first rule that reads one.
func putKey(rules []api.KeyRule, key string, alarm *api.Alarm) {
	isPlain := !strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == ';' || r == ',' || r == '"' })
	host, _ := shardkey.CutURLKey(key)
	for _, rule := range rules {
		switch {
		case rule.Source == api.KeyFromHeader && isPlain:
			alarm.SetHeader(rule.Name, key)
		case rule.Source == api.KeyFromCookie && isPlain:
			cookie := rule.Name + "=" + key
			if others := alarm.Headers["Cookie"]; others != "" {
				cookie = others + "; " + cookie
			}
			alarm.SetHeader("Cookie", cookie)
		case rule.Source == api.KeyFromURL && wire.IsAuthority(host):
			alarm.SetHeader("Host", host)
		default:
			continue
		}
		return
	}
}
