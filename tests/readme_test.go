package tests

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/testkit/reference"
)

// TestReadmeIsShort counts as wc -w does.
func TestReadmeIsShort(t *testing.T) {
	const wordsMax = 1149
	if words := len(strings.Fields(read(t, "../README.md"))); words > wordsMax {
		t.Errorf("README.md has %d words, and may have %d: move a subject to docs", words, wordsMax)
	}
}

// TestManualIsShort counts the words of all pages that are not generated.
func TestManualIsShort(t *testing.T) {
	const wordsMax = 62_600
	words := 0
	for _, page := range find(t, "..", ".md") {
		if text := read(t, page); !strings.HasPrefix(text, reference.Mark) {
			words += len(strings.Fields(text))
		}
	}
	t.Logf("the written pages have %d words", words)
	if words > wordsMax {
		t.Errorf("they may have %d: move rare cases to a command's help, a message, or a comment that go doc shows", wordsMax)
	}
}
