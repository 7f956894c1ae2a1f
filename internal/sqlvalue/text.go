package sqlvalue

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// formulaStarts are the characters with which spreadsheets take a cell for a formula, also in their full-width forms.
const formulaStarts = "=+-@＝＋－＠"

// Cell returns the value for a table. A text is quoted and escaped as in Go if it has a character that is not printable, or if a reader
// would take it for something else.
func (v Value) Cell() string {
	switch text := v.Data; {
	case v.Kind == Null:
		return "NULL"
	case v.Kind == Blob:
		return "x'" + v.Data + "'"
	case v.Kind == Number:
		return v.Data
	case text == "" || text == "NULL" || text[0] == '"' || strings.Trim(text, " ") != text || strings.HasPrefix(text, "x'") || !isPrintable(text):
		return strconv.Quote(text)
	default:
		return text
	}
}

func isPrintable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) })
}

// AppendCSVRow appends a row as a record of CSV, without the end of the line. Readers skip empty lines, so a row that is one NULL is "".
func AppendCSVRow(dst []byte, row []Value) []byte {
	if len(row) == 1 && row[0].Kind == Null {
		return append(dst, `""`...)
	}
	for i, value := range row {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = value.AppendCSV(dst)
	}
	return dst
}

// AppendCSV appends the value as a field of CSV (RFC 4180). NULL is an empty field, and the empty text is "". A text that a spreadsheet
// would take for a formula gets an apostrophe in front. So does one that begins with apostrophes and would be a formula without them:
// a program can then undo the change.
func (v Value) AppendCSV(dst []byte) []byte {
	switch v.Kind {
	case Null:
		return dst
	case Number, Blob:
		return append(dst, v.Cell()...)
	}
	text := v.Data
	if isFormula(strings.TrimLeft(text, "'")) {
		text = "'" + text
	}
	// Spreadsheets also split fields at semicolons and tabs.
	if text != "" && !strings.ContainsAny(text, "\",;\t\r\n") && strings.TrimSpace(text) == text && !strings.HasPrefix(text, "x'") {
		return append(dst, text...)
	}
	return append(append(append(dst, '"'), strings.ReplaceAll(text, `"`, `""`)...), '"')
}

// isFormula follows OWASP's page on CSV injection. Some spreadsheets skip spaces and control characters at the start of a cell.
func isFormula(text string) bool {
	first, _ := utf8.DecodeRuneInString(strings.TrimLeftFunc(text, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }))
	return strings.ContainsRune(formulaStarts, first) || text != "" && strings.ContainsRune("\t\r\n", rune(text[0]))
}
