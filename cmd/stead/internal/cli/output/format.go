package output

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/terminal"
)

// WriteJSON prints a value as one line of JSON.
func WriteJSON(to io.Writer, value any) error { return json.NewEncoder(to).Encode(value) }

// Time returns a time in UTC, to the second.
func Time(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// Percent returns a share such as "12.5 %".
func Percent(part, whole int) string {
	if whole == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f %%", 100*float64(part)/float64(whole))
}

// Plural returns a number with a noun: "1 slot", "12 slots".
func Plural(count int, thing string) string {
	if count == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", count, thing)
}

// EscapeControls writes the characters that a terminal would obey, except tabs, as Go does: \x1b, \r, \u202e.
func EscapeControls(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if r == '\t' || !terminal.IsControl(r) {
			escaped.WriteRune(r)
		} else {
			escaped.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return escaped.String()
}

// Moment returns a time as exactly as the archive has it, so that --at can take it.
func Moment(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000000Z") }

// Bytes returns a size such as "1.5 MB".
func Bytes(count uint64) string {
	const step = 1000
	if count < step {
		return fmt.Sprintf("%d B", count)
	}
	value, unit := float64(count), 0
	for value >= step && unit < len("kMGTPE") {
		value, unit = value/step, unit+1
	}
	return fmt.Sprintf("%.1f %cB", value, "kMGTPE"[unit-1])
}

// Size writes a size with the largest unit of which it is a multiple, in a form that the commands accept.
func Size(size int64) string {
	for _, unit := range []struct {
		name  string
		bytes int64
	}{
		{"TiB", humanize.TiByte}, {"GiB", humanize.GiByte}, {"MiB", humanize.MiByte}, {"KiB", humanize.KiByte},
		{"TB", humanize.TByte}, {"GB", humanize.GByte}, {"MB", humanize.MByte}, {"kB", humanize.KByte},
	} {
		if size != 0 && size%unit.bytes == 0 {
			return strconv.FormatInt(size/unit.bytes, 10) + unit.name
		}
	}
	return strconv.FormatInt(size, 10) + "B"
}

// YesNo returns "yes" or "no".
func YesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

// OrDash returns "-" for an empty text.
func OrDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// Load returns a load or a rate with one decimal.
func Load(load float64) string { return fmt.Sprintf("%.1f", load) }

// NodeNames returns the ids of nodes, separated by spaces.
func NodeNames(ids []api.NodeID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = string(id)
	}
	return strings.Join(names, " ")
}
