package errorpages

import (
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
)

// IsPreferred reports whether a value of Accept ranks HTML above JSON (RFC 9110, section 12.5.1). With equal weights, the type that is
// named more exactly wins, and otherwise JSON.
func IsPreferred(accept string) bool {
	accept = strings.ToLower(accept)
	html, htmlRange := weigh(accept, "*/*", "text/*", "text/html")
	json, jsonRange := weigh(accept, "*/*", "application/*", api.TypeJSON, api.ProblemType)
	return html > json || html == json && html > 0 && htmlRange > jsonRange
}

// weigh returns the weight and the index of the last of some media ranges that Accept names. An invalid weight counts as 0.
func weigh(accept string, ranges ...string) (weight float64, index int) {
	index = -1
	for element := range strings.SplitSeq(accept, ",") {
		name, parameters, _ := strings.Cut(element, ";")
		i := slices.Index(ranges, strings.TrimSpace(name))
		if i <= index {
			continue
		}
		weight, index = 1, i
		for parameter := range strings.SplitSeq(parameters, ";") {
			if text, isWeight := strings.CutPrefix(strings.TrimSpace(parameter), "q="); isWeight {
				weight, _ = strconv.ParseFloat(text, 64)
			}
		}
	}
	return weight, index
}
