package keytable

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

var acme = []byte("acme")

// passed returns how many of some requests are admitted at one time.
func passed(table *Table, key []byte, rule Rule, requests int, now time.Duration) (count int) {
	for range requests {
		if pass, refusal := table.Begin(key, &rule, false, now); refusal == (Refusal{}) {
			pass.End(Served)
			count++
		}
	}
	return count
}

func TestRate(t *testing.T) {
	table, rule := New(time.Now()), NewRule(api.Limits{}, api.Limits{Rate: "60/m"})
	f := func(now time.Duration, want int) {
		t.Helper()
		if got := passed(table, acme, rule, 100, now); got != want {
			t.Errorf("at %v: %d requests, want %d", now, got, want)
		}
	}
	f(0, 60)
	f(999*time.Millisecond, 0)
	f(5*time.Second, 5)
	if _, refusal := table.Begin(acme, &rule, false, 5250*time.Millisecond); refusal.Wait != 750*time.Millisecond {
		t.Errorf("%+v", refusal)
	}
	f(time.Hour, 60)
	rule = NewRule(api.Limits{Rate: "3/s"}, api.Limits{Rate: "60/m"})
	f(time.Hour, 3)
	rule = NewRule(api.Limits{Rate: api.RateUnlimited}, api.Limits{Rate: "60/m"})
	f(time.Hour, 100)
}

func TestMinutes(t *testing.T) {
	table, rule := New(time.Date(2026, 1, 1, 12, 0, 30, 0, time.UTC)), NewRule(api.Limits{Rate: "2/s"}, api.Limits{})
	passed(table, acme, rule, 5, time.Second)
	passed(table, acme, rule, 1, 9*time.Minute)
	minutes := table.Minutes(acme, 9*time.Minute)
	first := api.KeyMinute{Start: time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC), Requests: 5, Refused: 3}
	if len(minutes) != 10 || minutes[0] != first || minutes[9].Requests != 1 {
		t.Errorf("%+v", minutes)
	}
	if before, after := table.Requests(acme, 9*time.Minute), table.Requests(acme, 10*time.Minute); before != 6 || after != 1 {
		t.Errorf("%d requests, and a minute later %d", before, after)
	}
	if table.Forget(acme); table.Requests(acme, 10*time.Minute) != 0 {
		t.Error("the key is not forgotten")
	}
}

func TestMadeUpKeysDisplaceOnlyEachOther(t *testing.T) {
	table, own, single := New(time.Now()), NewRule(api.Limits{Rate: "1/h"}, api.Limits{}), NewRule(api.Limits{}, api.Limits{Concurrency: 1})
	passed(table, acme, own, 1, 0)
	passed(table, []byte("busy"), Rule{}, 5, 0)
	table.Begin([]byte("waiting"), &single, false, 0)
	for i := range uint64(2 * KeysMax) {
		passed(table, binary.BigEndian.AppendUint64(nil, i), Rule{}, 1, time.Duration(i))
	}
	count := 0
	for i := range table.shards {
		count += len(table.shards[i].byHash)
	}
	if count != KeysMax || table.Requests([]byte("busy"), 0) != 5 {
		t.Errorf("%d keys, and %d requests of the busy one", count, table.Requests([]byte("busy"), 0))
	}
	if passed(table, acme, own, 1, time.Second)+passed(table, []byte("waiting"), single, 1, time.Second) != 0 {
		t.Error("a limit was lost")
	}
	if got := testing.AllocsPerRun(100, func() { passed(table, acme, own, 1, time.Hour) }); got != 0 {
		t.Errorf("%v allocations", got)
	}
}
