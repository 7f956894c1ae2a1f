package tests

import (
	"strings"
	"testing"
)

// TestReadmeIsShort counts as wc -w does.
func TestReadmeIsShort(t *testing.T) {
	const wordsMax = 1149
	if words := len(strings.Fields(read(t, "../README.md"))); words > wordsMax {
		t.Errorf("README.md has %d words, and may have %d: move a subject to docs", words, wordsMax)
	}
}

// TestFirstHourIsShort: a newcomer reads these pages to host a first tenant, so rare cases belong elsewhere.
func TestFirstHourIsShort(t *testing.T) {
	const wordsMax = 8000
	pages := []string{
		"README.md", "docs/tutorial.md", "docs/services/per-key.md", "docs/operating/install.md", "docs/services/releases.md",
		"docs/operating/hosting.md",
	}
	words := 0
	for _, page := range pages {
		words += len(strings.Fields(read(t, "../"+page)))
	}
	if words > wordsMax {
		t.Errorf("%v have %d words, and may have %d: move a subject to docs/reference", pages, words, wordsMax)
	}
}
