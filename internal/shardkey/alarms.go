package shardkey

import (
	"strings"

	"github.com/stead-io/stead/api"
)

// AlarmsRule is the rule for requests for the alarms of a key to which no rule of the cluster applies. It leaves '+' as it is: no
// cluster stores this rule, so another meaning would give old and new proxies different keys.
const AlarmsRule = "query:key"

var alarmsRule = api.KeyRule{Source: api.KeyFromQuery, Name: "key"}

// ErrNoAlarmsKey means that a request for alarms has no key. It needs one even if the cluster accepts others without. Its code is no_key.
var ErrNoAlarmsKey error = api.NewProblem(api.CodeNoKey, "an alarm belongs to a sharding key, and the request has none").
	WithNext("send the key as other requests do; if it is in their path or body, add it to the query: %s/expire?key=acme", api.AlarmsPath)

// isForAlarms reports whether a request is one for the alarms of its key. Its path and its body describe the alarm, so rules that read them
// do not apply.
func isForAlarms(target []byte) bool {
	if len(target) < len(api.AlarmsPath) || string(target[:len(api.AlarmsPath)]) != api.AlarmsPath {
		return false
	}
	return len(target) == len(api.AlarmsPath) || strings.IndexByte("/?", target[len(api.AlarmsPath)]) >= 0
}

// alarmsKey returns the key of a request for alarms. rules do not apply to it if they read its path or body.
func (r *Request) alarmsKey(rules []api.KeyRule) (key []byte, rule int, err error) {
	for i := range rules {
		if source := rules[i].Source; source == api.KeyFromPath || source == api.KeyFromURL || rules[i].ReadsBody() {
			continue
		}
		if key, applies, problem := r.apply(&rules[i]); problem != nil {
			return nil, i, problem
		} else if applies {
			return key, i, nil
		}
	}
	switch key, applies, problem := r.fromQuery(&alarmsRule); {
	case problem != nil:
		return nil, len(rules), problem
	case applies:
		return key, len(rules), nil
	default:
		return nil, -1, ErrNoAlarmsKey
	}
}

// ExtractFromAlarm is Extract for the request that an alarm or a job sends.
func ExtractFromAlarm(rules []api.KeyRule, alarm *api.Alarm) (key []byte, rule int, err error) {
	var headers HeaderList
	for name, value := range alarm.Headers {
		headers = append(headers, [2]string{name, value})
	}
	body := alarm.Content()
	return Extract(rules, &Request{Target: []byte(alarm.Path), Headers: headers, Length: int64(len(body)), Body: body})
}
