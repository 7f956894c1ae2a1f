package dev

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestOnlyNewClustersGetFoundingFlags(t *testing.T) {
	f := func(dir, want string) {
		t.Helper()
		service := Service{PerKey: []string{"--per-key"}, FoundingFlags: []string{"--keep-deleted=1h"}}
		got, err := withFoundingFlags(Config{DataDir: dir, Service: service})
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("got %q, %v, want %s", got, err, want)
		}
	}
	fresh, existing := t.TempDir(), t.TempDir()
	f(fresh, "--keep-deleted=1h --per-key")
	for _, dir := range []string{fresh, existing} {
		if err := os.CopyFS(dir, fstest.MapFS{"c1/member.json": {}}); err != nil {
			t.Fatal(err)
		}
	}
	f(fresh, "--keep-deleted=1h --per-key")
	f(existing, "--per-key")
}

func TestWeakerIsolationIsSaidAtEachStart(t *testing.T) {
	f := func(saved, lack, wantFlags, wantSaid string) {
		t.Helper()
		var said strings.Builder
		config := Config{Output: &said, Service: Service{IsolationLack: lack}}
		if lack != "" {
			config.Service.WeakerIsolation = []string{"--confine"}
		}
		got := strings.Join(withIsolation(config, strings.Fields(saved)), " ")
		if got != wantFlags || !strings.Contains(said.String(), wantSaid) || (wantSaid == "") != (said.Len() == 0) {
			t.Errorf("got %q and %q", got, &said)
		}
	}
	f("", "", "", "")
	f("", "no bwrap", "--confine", "no bwrap")
	f("--confine", "no bwrap", "--confine", "no bwrap")
	f("--confine", "", "--confine", "weaker isolation")
}
