package keyusage

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func lifeFrom(d day) api.Life { return api.NewLife(time.Unix(int64(d)*daySeconds+1, 1000)) }

func requested(d day, count int64) row { return row{day: d, used: [counters]int64{requests: count}} }

func requestsByLife(l ledger) map[api.Life]int64 {
	counts := make(map[api.Life]int64)
	for life, all := range l {
		for _, r := range all {
			counts[life] += r.used[requests]
		}
	}
	return counts
}

func TestLedger(t *testing.T) {
	ann, bob, unnamed := lifeFrom(100), lifeFrom(102), api.LifeUnnamed
	f := func(name string, stored, backup []row, want map[api.Life]int64) {
		t.Helper()
		l := ledgerOf(ledgerOf(encode(stored)).trim().encode())
		l.raiseTo(ledgerOf(encode(backup)))
		if got := requestsByLife(l); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	earlier := []row{requested(99, 1), requested(100, 2)}
	both := []row{label(ann), requested(102, 20), label(bob), requested(102, 3), label(ann), requested(102, 1)}
	continued := slices.Concat(earlier, []row{label(ann), requested(100, 4)})
	f("two lives on one day", both, nil, map[api.Life]int64{ann: 21, bob: 3})
	f("rows of an earlier version get no label", earlier, nil, map[api.Life]int64{"": 3})
	f("a life continues them", continued, nil, map[api.Life]int64{unnamed: 1, ann: 6})
	f("a new life does not", slices.Concat(earlier, []row{label(unnamed), label(ann), requested(100, 4)}), nil, map[api.Life]int64{unnamed: 3, ann: 4})
	f("a backup raises only its own life", both, []row{label(ann), requested(102, 30)}, map[api.Life]int64{ann: 30, bob: 3})
	f("a backup of an earlier version counts once", continued, earlier, map[api.Life]int64{unnamed: 1, ann: 6})
}

func TestLedgerHasFewLives(t *testing.T) {
	var all []row
	for i := range int64(livesMax + 5) {
		all = append(all, label(api.NewLife(time.Unix(100*daySeconds+i, 0))), requested(100, 1))
	}
	counts := requestsByLife(ledgerOf(encode(all)).trim())
	if len(counts) != livesMax+1 || counts[api.LifeUnnamed] != 5 {
		t.Errorf("%d lives, and %d requests of the oldest ones", len(counts), counts[api.LifeUnnamed])
	}
}
