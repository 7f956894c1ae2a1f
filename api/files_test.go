package api

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestFileReportCanBePrinted(t *testing.T) {
	f := func(path, wantEnd string) {
		t.Helper()
		report := FileReport{Kinds: []FileCount{{Kind: FileUnmatched, Count: 1}}, Examples: []FileWarning{{Kind: FileUnmatched, Path: path}}}.Limited()
		if got := report.Examples[0].Path; !strings.HasSuffix(got, wantEnd) || len(got) > FileTextMax || !utf8.ValidString(got) {
			t.Errorf("%q becomes %q, want the end %q", path, got, wantEnd)
		}
		if again := report.Limited(); !reflect.DeepEqual(again, report) {
			t.Errorf("%v becomes %v", report, again)
		}
	}
	f(`/d/"ä" b.txt`, `/d/"ä" b.txt`)
	f("/d/\x1b[2J\n\xff\u202e", `/d/\x1b[2J\n\xff\u202e`)
	f("/"+strings.Repeat("ä/", 2000)+"name.txt", "ä/name.txt")
}

func TestFileReportIsLimited(t *testing.T) {
	report := FileReport{
		Kinds:    []FileCount{{FileUnmatched, 9, true}, {FileUnmatched, 1, false}, {"other", 1, false}, {FileDamaged, -1, false}, {FileSetAside, 1, false}},
		Examples: slices.Repeat([]FileWarning{{Kind: FileUnmatched}, {Kind: "other"}, {Kind: FileDamaged}}, 9),
	}.Limited()
	if !slices.Equal(report.Kinds, []FileCount{{FileSetAside, 1, false}, {FileUnmatched, 9, true}}) || len(report.Examples) != FileExamplesMax {
		t.Errorf("%+v", report)
	}
}
