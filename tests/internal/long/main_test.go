package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestArguments(t *testing.T) {
	f := func(declarations, want string) {
		t.Helper()
		dir, empty := t.TempDir(), t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "p_test.go"), []byte("package p\n"+declarations), 0o644); err != nil {
			t.Fatal(err)
		}
		got := strings.ReplaceAll(fmt.Sprint(arguments([]string{empty, dir})), dir, "DIR")
		if got != want {
			t.Errorf("%s: %s, want %s", declarations, got, want)
		}
	}
	f("func TestA() { tier.Long(t) }; func TestB() {}; func FuzzC() { add(tier.Size(1, 9)) }", "[-run=^(TestA|FuzzC)$ DIR] <nil>")
	f("func TestA() { t.Run(name, func() { if testing.Short() {} }) }", "[-run=^(TestA)$ DIR] <nil>")
	f("func TestA() {} // tier.Long(t)", "[] these directories have no long test")

	const misplaced = "[] DIR/p_test.go:2:1: only a test function may depend on -short"
	f("func helper() { tier.Long(t) }", misplaced)
	f("func TestMain() { rounds = tier.Size(1, 9) }", misplaced)
	f("var rounds = tier.Size(1, 9)", misplaced)
}
