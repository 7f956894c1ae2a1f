package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestMutantsFitTheSource checks that the text each mutant changes still occurs exactly once.
func TestMutantsFitTheSource(t *testing.T) {
	for _, m := range all() {
		source, err := os.ReadFile(filepath.Join("../../..", m.file))
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(source), m.old); n != 1 || m.old == m.new {
			t.Errorf("%s: the text to change occurs %d times in %s", m.name, n, m.file)
		}
	}
}
