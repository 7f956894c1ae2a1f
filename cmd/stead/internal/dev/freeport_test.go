package dev

import "testing"

func TestFirstOutgoingPort(t *testing.T) {
	f := func(content string, want int) {
		t.Helper()
		if got := firstOutgoingPort(content); got != want {
			t.Errorf("firstOutgoingPort(%q) = %d, want %d", content, got, want)
		}
	}
	f("32768\t60999\n", 32_768)
	f("20000 60999", 20_000)
	f("1024 65535", outgoingLowest)
	f("70000 70001", 65_536)
	f("", outgoingLowest)
	f("many", outgoingLowest)
}

func TestProposePort(t *testing.T) {
	for range 1_000 {
		if port := proposePort(); port < portLowest || port >= programsLowest {
			t.Fatalf("proposed %d", port)
		}
	}
}
