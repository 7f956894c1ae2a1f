package console

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// TestKinds: the filter suggests the kinds of changes that members know.
func TestKinds(t *testing.T) {
	got := runScript(t, `import { changeKinds } from './ui/lib/past.js'; console.log(changeKinds.join(', '))`)
	if problem := history.CheckFilter(api.ChangeFilter{Kinds: []string{"?"}}); !strings.HasSuffix(problem.Detail, ": "+got) {
		t.Errorf("the console has %s, but %s", got, problem.Detail)
	}
}

// TestMoments: a typed time is local unless it has a zone, and an address has it in UTC.
func TestMoments(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		got := runScript(t, `import { boundOf, pointOf, typed } from './ui/lib/moments.js'
			const now = new Date('2027-01-10T12:00:00Z')
			const point = pointOf(process.argv[1], now)
			console.log([point, typed(point), boundOf(process.argv[1], now)].join(' | '))`, text)
		if got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	f("2027-01-02 15:04", "2027-01-02T14:04:00.000Z | 2027-01-02 15:04:00 | 2027-01-02T14:04:00.000Z")
	f("2027-01-02", "2027-01-01T23:00:00.000Z | 2027-01-02 00:00:00 | 2027-01-01T23:00:00.000Z")
	f("2027-01-02T15:04:05.25Z", "2027-01-02T15:04:05.250Z | 2027-01-02 16:04:05.250 | 2027-01-02T15:04:05.250Z")
	f("1d1h30m", "2027-01-09T10:30:00.000Z | 2027-01-09 11:30:00 | 1d1h30m")
	f("2027-01-02 15:04 UTC", "2027-01-02T15:04:00.000Z | 2027-01-02 16:04:00 | 2027-01-02T15:04:00.000Z")
	f("now", "2027-01-10T12:00:00.000Z | 2027-01-10 13:00:00 | now")
	f("1 h 30 min ago", "2027-01-10T10:30:00.000Z | 2027-01-10 11:30:00 | 1 h 30 min ago")
	f("09:04:05.250", "2027-01-10T08:04:05.250Z | 2027-01-10 09:04:05.250 | 2027-01-10T08:04:05.250Z")
	f("yesterday, 23:30:00", "2027-01-09T22:30:00.000Z | 2027-01-09 23:30:00 | 2027-01-09T22:30:00.000Z")
	f("3 Sept 2026, 12:00:00", "2026-09-03T10:00:00.000Z | 2026-09-03 12:00:00 | 2026-09-03T10:00:00.000Z")
	for _, other := range []string{"25:00", "3 Foo 2026, 12:00:00", "1 month ago", "7", "1-7", "c12", "2027-02-30", "2027-13-01", "soon"} {
		f(other, other+" | "+other+" | "+other)
	}
}

// TestPaging: new rows leave no hole between the first page and older ones.
func TestPaging(t *testing.T) {
	got := runScript(t, `import { Paging } from './ui/lib/paging.js'
		let all = [9, 7, 6, 3, 1]
		const read = async (before = Infinity) => {
			const rest = all.filter(id => id < before)
			return { rows: rest.slice(0, 2), next: rest.length > 2 ? rest[1] : 0 }
		}
		const list = new Paging(read, ({ rows }) => rows, id => id)
		const show = () => console.log(list.rows + ' then ' + list.next)
		await list.refresh(); await list.more(); show()
		all = [10, ...all]; await list.refresh(); show()
		await list.more(); await list.refresh(); show()
		all = [14, 13, 12, ...all]; await list.refresh(); show()`)
	if want := "9,7,6,3 then 3\n10,9,7,6,3 then 3\n10,9,7,6,3,1 then 0\n14,13 then 13"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
