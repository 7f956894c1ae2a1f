package tests

import (
	"strings"
	"testing"
)

// TestReadmeIsShort counts as wc -w does.
func TestReadmeIsShort(t *testing.T) {
	const wordsMax = 1100
	if words := len(strings.Fields(read(t, "../README.md"))); words > wordsMax {
		t.Errorf("README.md has %d words, and may have %d: move a subject to docs", words, wordsMax)
	}
}
