package main

import (
	"fmt"
	"slices"
	"testing"
)

func TestTestersOf(t *testing.T) {
	tests := []string{"a_test.go"}
	all := []goPackage{
		{ImportPath: "ring", Dir: "/m/ring", TestGoFiles: tests},
		{ImportPath: "leaf", Dir: "/m/leaf"},
		{ImportPath: "middle", Dir: "/m/middle", Imports: []string{"leaf"}},
		{ImportPath: "top", Dir: "/m/top", XTestGoFiles: tests, XTestImports: []string{"middle", "ring"}},
	}
	for file, want := range map[string]string{
		"/m/ring/ring.go": "[ring]", "/m/ring/testdata/old/golden": "[ring]", "/m/leaf/leaf.go": "[top]", "/m/README.md": "[]",
	} {
		var got []string
		for _, p := range testersOf([]string{file}, all) {
			got = append(got, p.ImportPath)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: %v, want %s", file, got, want)
		}
	}
}

func TestEachRoundHasEveryTest(t *testing.T) {
	p := new(program)
	for i := range 2*batchSize + 1 {
		p.tests = append(p.tests, fmt.Sprintf("Test%02d", i))
	}
	var round []string
	count := 0
	for _, b := range rounds([]*program{p}) {
		if round = append(round, b.selected...); len(round) >= len(p.tests) {
			if slices.Sort(round); !slices.Equal(round, p.tests) {
				t.Fatalf("a round has %v", round)
			}
			if round, count = nil, count+1; count == 3 {
				break
			}
		}
	}
	for range rounds([]*program{{}}) {
		t.Fatal("there is a batch without tests")
	}
}
