package sqlvalue

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"testing"
)

func TestForms(t *testing.T) {
	f := func(encoded []byte, wantJSON, wantCell, wantCSV string) {
		t.Helper()
		var v Value
		if err := json.Unmarshal(encoded, &v); err != nil {
			t.Fatal(err)
		}
		if field := string(v.AppendCSV(nil)); string(encoded) != wantJSON || v.Cell() != wantCell || field != wantCSV {
			t.Errorf("got %s, %s and %q; want %s, %s and %q", encoded, v.Cell(), field, wantJSON, wantCell, wantCSV)
		}
	}
	text := func(s string) []byte { return AppendText(nil, []byte(s)) }
	blob := func(b []byte) []byte { return BlobForm(b).append(nil, b) }
	f([]byte("null"), `null`, `NULL`, ``)
	f([]byte("-9223372036854775808"), `-9223372036854775808`, `-9223372036854775808`, `-9223372036854775808`)
	f(AppendReal(nil, -2), `-2.0`, `-2.0`, `-2.0`)
	f(AppendReal(nil, 1e300), `1e+300`, `1e+300`, `1e+300`)
	f(AppendReal(nil, math.Inf(-1)), `{"real":"-Inf"}`, `-Inf`, `-Inf`)
	f(blob(nil), `{"blob_hex":""}`, `x''`, `x''`)
	f(blob([]byte{0, 255}), `{"blob_hex":"00ff"}`, `x'00ff'`, `x'00ff'`)
	f(text(""), `""`, `""`, `""`)
	f(text("NULL"), `"NULL"`, `"NULL"`, `NULL`)
	f(text("x'00'"), `"x'00'"`, `"x'00'"`, `"x'00'"`)
	f(text("größe 😀"), `"größe 😀"`, `größe 😀`, `größe 😀`)
	f(text("a\xffb"), `{"text_hex":"61ff62"}`, `"a\xffb"`, "a\xffb")
	f(text("a\x1b[2J\u009b\u202e\U000e0041"), `"a\u001b[2J\u009b\u202e\udb40\udc41"`, `"a\x1b[2J\u009b\u202e\U000e0041"`, "a\x1b[2J\u009b\u202e\U000e0041")
	f(text("a,\"b\"\n"), `"a,\"b\"\n"`, `"a,\"b\"\n"`, "\"a,\"\"b\"\"\n\"")
	f(text("=1+1"), `"=1+1"`, `=1+1`, `'=1+1`)
	f(text("-5"), `"-5"`, `-5`, `'-5`)
	f(text(" @a"), `" @a"`, `" @a"`, `' @a`)
	f(text("＋1"), `"＋1"`, `＋1`, `'＋1`)
	f(text("\t1"), `"\u00091"`, `"\t1"`, "\"'\t1\"")
	f(text("'=1"), `"'=1"`, `'=1`, `''=1`)
	f(text("'tis"), `"'tis"`, `'tis`, `'tis`)
	f(text("a;=1"), `"a;=1"`, `a;=1`, `"a;=1"`)
}

// TestCSVRows: a reader finds every row, with all its fields.
func TestCSVRows(t *testing.T) {
	f := func(want string, row ...Value) {
		t.Helper()
		line := AppendCSVRow(nil, row)
		if fields, err := csv.NewReader(bytes.NewReader(line)).Read(); string(line) != want || len(fields) != len(row) {
			t.Errorf("got %q, want %q; a reader gets %q, %v", line, want, fields, err)
		}
	}
	null := Value{Kind: Null}
	f(`""`, null)
	f(`""`, Value{Text, ""})
	f(`" "`, Value{Text, " "})
	f(`,`, null, null)
	f(`,"",1`, null, Value{Text, ""}, Value{Number, "1"})
}

func FuzzText(f *testing.F) {
	for _, seed := range []string{"", "=1", "''+", "\x00=", "\xff\"", "a\nb", "\u2028", "\ufffd"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var v Value
		encoded := AppendText(nil, []byte(text))
		if err := json.Unmarshal(encoded, &v); err != nil || v != (Value{Text, text}) {
			t.Fatalf("%s gives %+v, %v", encoded, v, err)
		}
		if !isPrintable(string(encoded)) || !isPrintable(v.Cell()) || !isPrintable(Escape(text)) {
			t.Errorf("a terminal would obey %q, %q or %q", encoded, v.Cell(), Escape(text))
		}
		row, err := csv.NewReader(bytes.NewReader(v.AppendCSV(nil))).Read()
		if err != nil || len(row) != 1 || isFormula(row[0]) {
			t.Fatalf("CSV gives %q, %v", row, err)
		}
		if isFormula(strings.TrimLeft(row[0], "'")) {
			row[0] = row[0][1:]
		}
		if row[0] != strings.ReplaceAll(text, "\r\n", "\n") { // the reader does that
			t.Errorf("CSV gives %q", row[0])
		}
	})
}

func FuzzReal(f *testing.F) {
	for _, seed := range []float64{0, 0.1, 1e15, 1e15 - 1, 1.0 / 3, 5e-324, math.MaxFloat64} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value float64) {
		text := string(AppendReal(nil, value))
		if math.IsNaN(value) || math.IsInf(value, 0) {
			return
		}
		if back, err := strconv.ParseFloat(text, 64); err != nil || back != value || !strings.ContainsAny(text, ".e") || !json.Valid([]byte(text)) {
			t.Errorf("%v is written as %s", value, text)
		}
	})
}
