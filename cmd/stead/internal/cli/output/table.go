package output

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/terminal"
)

// Output formats.
const (
	AsTable = "table"
	AsJSON  = "json"
	AsCSV   = "csv"
)

// Table is a table with an optional header.
type Table struct {
	Header []string
	Rows   [][]string
	keys   []string // that the rows list, see Table.Key
}

// LeaveOut removes columns, by their names.
func (t *Table) LeaveOut(names ...string) {
	for _, name := range names {
		i := slices.Index(t.Header, name)
		t.Header = slices.Delete(t.Header, i, i+1)
		for row := range t.Rows {
			t.Rows[row] = slices.Delete(t.Rows[row], i, i+1)
		}
	}
}

// Add appends a row.
func (t *Table) Add(values ...any) {
	row := make([]string, len(values))
	for i, value := range values {
		row[i] = Cell(value)
	}
	t.Rows = append(t.Rows, row)
}

// Cell formats a value by fmt.Sprint. An empty one becomes "-", and control characters spaces.
func Cell(value any) string {
	return cmp.Or(strings.Map(WithoutControls, fmt.Sprint(value)), "-")
}

// WithoutControls replaces a character that a terminal would obey by a space.
func WithoutControls(r rune) rune {
	if terminal.IsControl(r) {
		return ' '
	}
	return r
}

// cellMax is how many characters a cell has at most that widens its column. A longer one only moves the rest of its row.
const cellMax = 64

// Write prints the table with aligned columns, two spaces between them.
func (t *Table) Write(to io.Writer) error {
	const (
		padding = 2
		standIn = "\x00" // for a long cell
	)
	var (
		text strings.Builder
		long []string
	)
	aligned := tabwriter.NewWriter(&text, 0, 0, padding, ' ', 0)
	rows := t.Rows
	if t.Header != nil {
		rows = append([][]string{t.Header}, rows...)
	}
	for _, row := range rows {
		row = slices.Clone(row)
		for i, cell := range row {
			if i < len(row)-1 && utf8.RuneCountInString(cell) > cellMax {
				row[i], long = standIn, append(long, cell)
			}
		}
		fmt.Fprintln(aligned, strings.Join(row, "\t"))
	}
	_ = aligned.Flush() // to memory
	for i, part := range strings.Split(text.String(), standIn) {
		if i > 0 {
			part = long[i-1] + part
		}
		if _, err := fmt.Fprint(to, part); err != nil {
			return err
		}
	}
	return nil
}

// Sort sorts the rows by a column, such as "slots", in descending order if it begins with "-".
func (t *Table) Sort(by string) error {
	if by == "" {
		return nil
	}
	name, descending := strings.CutPrefix(by, "-")
	column := slices.IndexFunc(t.Header, func(title string) bool { return strings.EqualFold(title, name) })
	if column < 0 {
		return exit.Usage("--sort is one of %s, not %q", strings.ToLower(strings.Join(t.Header, ", ")), by)
	}
	slices.SortStableFunc(t.Rows, func(a, b []string) int {
		if empty := emptyLast(a[column], b[column]); empty != 0 {
			return empty
		}
		order := CompareCells(a[column], b[column])
		if descending {
			order = -order
		}
		return order
	})
	return nil
}

func emptyLast(a, b string) int {
	switch {
	case a == b || a != "-" && b != "-":
		return 0
	case a == "-":
		return 1
	default:
		return -1
	}
}

// CompareCells compares the numbers or durations with which two cells begin. Other text has n2 before n10.
func CompareCells(a, b string) int {
	first, isNumber := quantity(a)
	second, isToo := quantity(b)
	if isNumber && isToo {
		return cmp.Compare(first, second)
	}
	return cmp.Compare(alignNumbers(a), alignNumbers(b))
}

// quantity returns the number, the duration in seconds or the size in bytes with which a cell begins: "12.5 %", "1m30s ago", "1.5 MB".
func quantity(cell string) (float64, bool) {
	word, unit, _ := strings.Cut(cell, " ")
	if length, err := time.ParseDuration(word); err == nil {
		return length.Seconds(), true
	}
	number, err := strconv.ParseFloat(word, 64)
	if power := slices.Index([]string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}, unit); power > 0 {
		number *= math.Pow10(3 * power)
	}
	return number, err == nil
}

var digits = regexp.MustCompile(`[0-9]+`)

// alignNumbers fills the numbers in a text with zeros, so that texts are sorted by them.
func alignNumbers(text string) string {
	return digits.ReplaceAllStringFunc(text, func(number string) string {
		return strings.Repeat("0", max(0, 20-len(number))) + number
	})
}
