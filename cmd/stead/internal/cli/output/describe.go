package output

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/doctor"
)

// PrintableRequests returns the ids of requests, which clients may have chosen.
func PrintableRequests(ids []string) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		if words[i] = strconv.Quote(id); words[i] == `"`+id+`"` && !strings.Contains(id, " ") {
			words[i] = id
		}
	}
	return strings.Join(words, " ")
}

// DescribeMoment says to which moment a restore returns.
func DescribeMoment(moment api.RestoreMoment) string {
	switch {
	case moment.Undo:
		return "just before the last restore"
	case moment.Before != "":
		return "just before request " + PrintableRequests([]string{moment.Before})
	case moment.Change != "":
		return "just after change " + moment.Change
	default:
		return Moment(moment.At)
	}
}

// DescribeFinding returns a finding of the doctor, with what to do about it.
func DescribeFinding(finding doctor.Finding) string {
	if finding.Do == "" {
		return finding.What
	}
	return fmt.Sprintf("%s (%s)", finding.What, finding.Do)
}
