package alarms

import (
	"maps"
	"strings"

	"github.com/stead-io/stead/api"
)

// hiddenHeader lists the headers of an alarm that only the service may see. It is a header itself, because nodes of every version keep
// those. The name is in logs: never change it.
const hiddenHeader = "Stead-Hidden"

// Hide has headers of an alarm left out wherever the alarm is shown.
func Hide(alarm *api.Alarm, names []string) {
	if len(names) > 0 {
		alarm.SetHeader(hiddenHeader, strings.Join(names, ","))
	}
}

// WithoutHidden returns an alarm as clients and operators see it.
func WithoutHidden(alarm api.Alarm) api.Alarm {
	names, hides := alarm.Headers[hiddenHeader]
	if !hides {
		return alarm
	}
	alarm.Headers = maps.Clone(alarm.Headers)
	delete(alarm.Headers, hiddenHeader)
	for name := range strings.SplitSeq(names, ",") {
		delete(alarm.Headers, name)
	}
	return alarm
}
