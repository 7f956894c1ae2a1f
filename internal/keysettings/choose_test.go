package keysettings

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// listOf returns a program with a release for each word: a status, "canary" for 50 %, or "-" for one that was removed.
func listOf(words ...string) api.ProgramList {
	program := api.Program{Name: "p"}
	for i, word := range words {
		release := api.Release{Number: i + 1, Status: api.ReleaseStatus(word), Share: 100}
		if word == "canary" {
			release.Status, release.Share = api.ReleaseActive, 50
		}
		if word != "-" {
			program.Releases = append(program.Releases, release)
		}
	}
	return api.ProgramList{Programs: []api.Program{program}}
}

func ran(numbers ...int) Settings {
	s := Settings{Program: "p"}
	for _, number := range numbers {
		s = s.After(Step{Release: number, Request: strconv.Itoa(number)})
	}
	return s
}

func TestChoices(t *testing.T) {
	f := func(s Settings, hash uint64, statuses string, want ...int) {
		t.Helper()
		var got []int
		for _, release := range s.Choices(listOf(strings.Fields(statuses)...), hash) {
			got = append(got, release.Number)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(ran(), 0, "active active staged", 2, 1)
	f(ran(1), 49, "active canary", 2, 1)
	f(ran(1), 50, "active canary", 1)
	f(ran(1, 2), 50, "active canary", 2)
	f(ran(1), 0, "active stopped", 1)
	f(ran(1, 2), 0, "active withdrawn", 2)
	f(ran(1, 3), 0, "active stopped reverted", 1, 3)
	f(ran(1, 2, 3), 0, "active stopped reverted", 2, 3)
	f(ran(1, 2, 3), 0, "active reverted reverted", 1, 3)
	f(ran(1, 2), 0, "active reverted active", 3, 1, 2)
	f(ran(1), 0, "- active", 2)
	f(ran(1, 2), 0, "active staged")
	f(ran(1, 2), 0, "active")

	for _, s := range []Settings{ran(), ran(1)} { // a former release that fails too must not keep the key
		for range 2 {
			s.AddFailure(api.FailedStart{Release: 2}, false)
			f(s, 0, "active active", 1)
			s.AddFailure(api.FailedStart{Release: 1}, true)
			f(s, 0, "active active", 2, 1)
		}
	}
}

// A rollback with data also finds a key that has slept through the rollback of later code.
func TestUpgradeToUndo(t *testing.T) {
	f := func(s Settings, statuses string, want int) {
		t.Helper()
		d := s.Decide(listOf(strings.Fields(statuses)...).Programs[0], 0, Order{Release: 2, WithData: true}, func(string) (Change, bool) { return Change{}, true })
		if got, _ := strconv.Atoi(d.Before); got != want {
			t.Errorf("it undoes the upgrade to %d, want %d", got, want)
		}
	}
	f(ran(1, 2, 3, 2), "active withdrawn reverted", 2)
	f(ran(1, 2, 3), "active withdrawn reverted", 2)
	f(ran(1, 2, 3), "active withdrawn stopped", 0)
	f(ran(1, 3), "active withdrawn reverted", 0)
	f(ran(2, 3), "active withdrawn reverted", 0)
}

// Without a rollback of code, no key gets an older release. Whatever fails, its attempts come to an end.
func TestNoOlderRelease(t *testing.T) {
	random := rand.New(rand.NewPCG(6, 0))
	statuses := []string{"active", "canary", "stopped", "withdrawn", "staged", "-", "reverted"}
	for range 2000 {
		s := ran()
		for range 20 {
			words := make([]string, 1+random.IntN(6))
			for i := range words {
				words[i] = statuses[random.IntN(len(statuses))]
			}
			for tries, hash := 0, random.Uint64(); ; tries++ {
				choices := s.Choices(listOf(words...), hash)
				if len(choices) == 0 {
					break
				}
				next, has := choices[0].Number, s.Release()
				if tries > failedMax || next < has && (has > len(words) || words[has-1] != "reverted") {
					t.Fatalf("with %v, attempt %d of %+v is release %d", words, tries, s, next)
				}
				if len(choices) == 1 || random.IntN(2) == 0 {
					s = s.After(Step{Release: next})
					break
				}
				s.AddFailure(api.FailedStart{Release: next}, false)
			}
		}
	}
}

// Stores and archives have such values.
func TestStoredSettings(t *testing.T) {
	const stored = `{"owner":"ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb","secret":"s","env":["A=b"],"always_awake":true,` +
		`"program":"p","pin":1,"steps":[{"release":1,"request":"r","time":"2026-01-02T03:04:05Z"}]}`
	if s, err := Decode([]byte("a"), []byte(stored)); err != nil || string(s.Encode([]byte("a"))) != stored {
		t.Errorf("%+v, %v", s, err)
	}
	if s, err := Decode([]byte("copy"), []byte(stored)); err != nil || s.Secret != "" || s.AlwaysAwake || s.Steps[0].Request != "" || s.Release() != 1 {
		t.Errorf("a copy has %+v, %v", s, err)
	}
}

func TestDataFromAnotherCluster(t *testing.T) {
	list, s := listOf("active", "active"), ran().After(Step{Release: 1, Created: time.Unix(2, 0)})
	if got := s.Choices(list, 0); len(got) > 0 {
		t.Errorf("older code gets the data: %v", got)
	}
	if list.Programs[0].Releases[1].Created = time.Unix(3, 0); len(s.Choices(list, 0)) != 1 || s.Next(list, 0) != 2 {
		t.Errorf("after a later deploy: %v", s.Choices(list, 0))
	}
	if err := s.Apply(api.KeySettingsChange{Release: new(1), Force: true}, list, 0); err != nil || len(s.Choices(list, 0)) != 1 {
		t.Errorf("with --force: %v, %v", s.Choices(list, 0), err)
	}
}
