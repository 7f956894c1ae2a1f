package keyfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/stead-io/stead/api"
)

// separators are what spreadsheets put between the cells of a row.
const separators = ",;\t"

// Listed is a key in a list.
type Listed struct {
	Key  []byte
	Line int // from 1
	// Doubt says why the line may not be meant as this key; empty: it is.
	Doubt string
}

// NextCell is Next for a file that a spreadsheet may have saved. It takes a line for a row with one cell, which may be in quotes, and
// skips empty rows.
func (r *Reader) NextCell() (Line, error) {
	for {
		line, err := r.Next()
		if err != nil || r.hex {
			return line, err
		}
		cell := Listed{Key: line.Key, Line: line.Number}
		if err := cell.readCell(); err != nil {
			return Line{}, err
		}
		if len(cell.Key) > 0 {
			line.Key, line.Doubt = cell.Key, cell.Doubt
			return line, nil
		}
	}
}

// ReadList returns the distinct keys of a file, at most limit, as NextCell reads them. It stops at the first line that has no key.
func ReadList(file io.Reader, isHex bool, limit int) ([]Listed, error) {
	var list []Listed
	lines, seen := NewReader(file, isHex), make(map[string]bool)
	for {
		line, err := lines.NextCell()
		switch {
		case errors.Is(err, io.EOF):
			return list, nil
		case err != nil:
			return nil, err
		case seen[string(line.Key)]:
			continue
		case len(list) == limit:
			return nil, fmt.Errorf("it has more than %d keys", limit)
		}
		seen[string(line.Key)] = true
		list = append(list, Listed{Key: bytes.Clone(line.Key), Line: line.Number, Doubt: line.Doubt})
	}
}

// readCell replaces the line in Key by its cell. Only a line in quotes goes to encoding/csv: a key without them may contain a comma or a
// quote, at which that package would cut or refuse it.
func (l *Listed) readCell() error {
	cell := bytes.TrimRight(l.Key, separators+" ") // empty cells may follow
	switch {
	case len(cell) > 0 && cell[0] == '"':
		row, err := csv.NewReader(bytes.NewReader(cell)).Read()
		if err != nil || len(row) != 1 {
			return &LineError{l.Line, "is not one cell in quotes; keep only the column with the keys: " + strconv.Quote(api.Truncate(string(l.Key)))}
		}
		cell = []byte(row[0])
		if len(bytes.TrimSpace(cell)) < len(cell) {
			l.Doubt = "has spaces around it"
		}
	case bytes.ContainsAny(cell, separators):
		l.Doubt = "seems to have several columns"
	case bytes.HasPrefix(cell, []byte("#")) || bytes.HasPrefix(cell, []byte("sep=")):
		l.Doubt = "seems to be a comment"
	case bytes.ContainsAny(cell, "\"'`“”") || len(cell) < len(l.Key):
		l.Doubt = "has quotes or separators"
	}
	if l.Key = cell; !utf8.Valid(cell) {
		l.Doubt = "is not in UTF-8"
	} else if bytes.ContainsFunc(cell, func(r rune) bool { return !strconv.IsPrint(r) && r != '\t' }) {
		l.Doubt = "has an invisible character"
	}
	return nil
}

// Doubt says why a line may not be meant as the key that it spells; empty: it is.
func Doubt(line []byte) string {
	listed := Listed{Key: line}
	if err := listed.readCell(); err != nil || listed.Doubt == "" && !bytes.Equal(listed.Key, line) {
		return "has quotes or separators"
	}
	return listed.Doubt
}

// IsHeading reports whether a key is a word that people write above a column of keys.
func IsHeading(key []byte) bool {
	word := strings.TrimSuffix(strings.ToLower(string(key)), "s")
	for _, suffix := range []string{"key", "id", "name"} {
		word = strings.TrimRight(strings.TrimSuffix(word, suffix), " _-")
	}
	switch word {
	case "", "tenant", "customer", "account", "user", "shard":
		return len(key) > 1
	default:
		return false
	}
}

// IsLine reports whether a key can be a line of a file: it is visible text, and both a Reader and ReadList return it as it is.
func IsLine(key []byte) bool {
	isVisible := utf8.Valid(key) && !bytes.ContainsFunc(key, func(r rune) bool { return !strconv.IsPrint(r) })
	listed := Listed{Key: key}
	return isVisible && len(key) > 0 && len(bytes.Trim(key, " ")) == len(key) && listed.readCell() == nil && bytes.Equal(listed.Key, key)
}
