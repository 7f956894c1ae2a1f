package jobcall

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/shardkey"
)

// RequestFor returns a job's request for a key, as a client would send it: with the header, cookie or host name in which the key rules
// want the key. It refuses a request in which they find another key, because the service would work on that one.
func RequestFor(settings api.Settings, request api.JobRequest, key []byte) (api.Alarm, *api.Problem) {
	rules, problem := api.ParseKeyRules(settings.Keys)
	if problem != nil {
		return api.Alarm{}, problem
	}
	alarm, problem := request.For(key)
	if problem != nil {
		return alarm, problem
	}
	path, _, _ := strings.Cut(alarm.Path, "?")
	if slices.ContainsFunc(strings.Split(path, "/"), func(segment string) bool { return segment == "." || segment == ".." }) {
		return alarm, api.NewProblem(api.CodeInvalid, "servers take . and .. in a path for directories").InField("path")
	}
	found, rule, err := shardkey.ExtractFromAlarm(rules, &alarm)
	lacksKey := errors.Is(err, shardkey.ErrNoKey)
	isByURL := err == nil && rules[rule].Source == api.KeyFromURL // it applies to every request, so an earlier rule must get the key
	if lacksKey || isByURL {
		if !putKey(rules, string(key), &alarm) && lacksKey {
			return alarm, nil // a path that clients cannot reach; the service has api.HeaderKey
		}
		if alarm, problem = (api.JobRequest{Method: alarm.Method, Path: alarm.Path, Headers: alarm.Headers, Data: alarm.Content()}).For(key); problem != nil {
			return alarm, problem // the key cannot be in a header
		}
		found, rule, err = shardkey.ExtractFromAlarm(rules, &alarm)
	}
	switch {
	case errors.As(err, &problem): // without its own code
		return alarm, api.NewProblem(api.CodeBadKey, "the request does not have the key: %s", cmp.Or(problem.Detail, problem.Title))
	case err != nil:
		return alarm, api.NewProblem(api.CodeBadKey, "the request does not have the key: %v", err)
	case !bytes.Equal(settings.Groups.Of(found), key):
		return alarm, api.NewProblem(api.CodeBadKey, "by the rule %s, the request is for the key %q", settings.Keys[rule], api.Truncate(string(found))).
			WithNext("write %s in the path, and leave the key out of headers and body", api.JobKeyPlaceholder)
	}
	return alarm, nil
}

// putKey adds the key for the first rule that reads a header, and reports whether there is one.
func putKey(rules []api.KeyRule, key string, alarm *api.Alarm) bool {
	for _, rule := range rules {
		switch rule.Source {
		case api.KeyFromHeader:
			alarm.SetHeader(rule.Name, key)
		case api.KeyFromCookie:
			alarm.SetHeader("Cookie", strings.TrimPrefix(alarm.Headers["Cookie"]+"; "+rule.Name+"="+key, "; "))
		case api.KeyFromHost:
			alarm.SetHeader("Host", key+rule.Suffix)
		default:
			continue
		}
		return true
	}
	return false
}
