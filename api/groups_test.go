package api

import (
	"fmt"
	"strings"
	"testing"
)

// Stored data depends on these results, and the libraries for Node.js and Python have the same cases.
func TestGroupOfKey(t *testing.T) {
	f := func(groups Groups, key, want string) {
		t.Helper()
		if got := groups.Of([]byte(key)); string(got) != want {
			t.Errorf("with %d groups, %q is in %q, want %q", groups, key, got, want)
		}
	}
	f(0, "acme", "acme")
	f(0, "group-07-of-64", "group-07-of-64")
	f(64, "group-07-of-64", "group-07-of-64")
	f(1, "acme", "group-0-of-1")
	f(10, "acme", "group-02-of-10")
	f(64, "acme", "group-32-of-64")
	f(64, "42", "group-13-of-64")
	f(1000, "Zoë", "group-0048-of-1000")
	f(65536, "acme", "group-18592-of-65536")
	f(100, "group-07-of-64", "group-025-of-100")
}

func TestNamesOfGroups(t *testing.T) {
	for _, groups := range []Groups{1, 9, 10, 64, 100, 1001, GroupsMax} {
		for index := range int(groups) {
			name := []byte(groups.Name(index))
			if !groups.Has(name) || groups.Index(name) != index || len(name) != len(groups.Name(0)) || len(name) > GroupNameLengthMax {
				t.Fatalf("group %d of %d has the name %s", index, groups, name)
			}
		}
	}
	for key := range strings.FieldsSeq("7 group-7-of-64 group-+7-of-64 group-64-of-64 group--1-of-64 group-07-of-064 group-07-of-32 group-0-of-0") {
		if Groups(64).Has([]byte(key)) || Groups(0).Has([]byte(key)) {
			t.Errorf("%q counts as a group", key)
		}
	}
}

func TestKeysFillGroupsEvenly(t *testing.T) {
	var counts [10]int
	for i := range 100_000 {
		counts[Groups(len(counts)).Index(fmt.Append(nil, i))]++
	}
	for index, count := range counts {
		if count < 9_600 || count > 10_400 {
			t.Errorf("group %d has %d of 100,000 keys", index, count)
		}
	}
}

func TestOnlyGroupsHaveState(t *testing.T) {
	f := func(groups Groups, key, want string) {
		t.Helper()
		problem := groups.Check([]byte(key))
		if (problem == nil) != (want == "") || problem != nil && !strings.Contains(problem.Detail, want) {
			t.Errorf("with %d groups, %q gets %v, want %q", groups, key, problem, want)
		}
	}
	f(0, "acme", "")
	f(64, "group-07-of-64", "")
	f(64, "acme", "share "+string(Groups(64).Of([]byte("acme"))))
	f(64, "group-07-of-32", "one of 32 groups, and this service has 64")
}

func TestSettingsWithGroups(t *testing.T) {
	f := func(add ServiceAdd, wantBits int, want string) {
		t.Helper()
		add.Name = "shop"
		settings, _ := add.Settings()
		settings.HashKey = strings.Repeat("0", 32)
		problem := settings.Validate()
		if (problem == nil) != (want == "") || problem != nil && !strings.Contains(problem.Detail, want) || problem == nil && settings.SlotBits != wantBits {
			t.Errorf("%+v gives 2^%d slots and %v, want 2^%d and %q", add, settings.SlotBits, problem, wantBits, want)
		}
	}
	f(ServiceAdd{Groups: 1}, 8, "")
	f(ServiceAdd{Groups: 256}, 8, "")
	f(ServiceAdd{Groups: 10_000}, 14, "")
	f(ServiceAdd{Groups: GroupsMax}, 16, "")
	f(ServiceAdd{Groups: 64, SlotBits: 12}, 12, "")
	f(ServiceAdd{Groups: 257, SlotBits: 8}, 0, "at least 512 slots")
	f(ServiceAdd{Groups: GroupsMax + 1}, 0, "not between")
	f(ServiceAdd{Groups: 8, NoKey: NoKeyNew}, 0, "no-key cannot be new")
	f(ServiceAdd{Groups: -1}, 0, "not between")
	f(ServiceAdd{Groups: 8, State: StateHooks}, 0, "--per-key or --sqlite")
	f(ServiceAdd{Groups: 8, Cache: true}, 0, "--per-key or --sqlite")
	f(ServiceAdd{Groups: 8, Stateless: true}, 0, "--per-key or --sqlite")
}

func TestKindsThatServeGroups(t *testing.T) {
	for kind := range kinds {
		want := strings.HasPrefix(string(kind), "sqlite") || strings.HasPrefix(string(kind), "per-key")
		if got := Groups(8).CheckKind(kind) == nil; got != want || Groups(0).CheckKind(kind) != nil {
			t.Errorf("kind %s serves groups: %t", kind, got)
		}
	}
}
