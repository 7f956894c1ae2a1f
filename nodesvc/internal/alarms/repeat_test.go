package alarms

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
)

func TestCronRounds(t *testing.T) {
	f := func(expression, zone, from string, want ...string) {
		t.Helper()
		alarm := api.Alarm{Cron: expression, TimeZone: zone}
		at, err := time.Parse(time.RFC3339, from)
		if problem := CheckSchedule(alarm, at); err != nil || problem != nil {
			t.Fatal(expression, err, problem)
		}
		location, _ := zoneOf(alarm)
		for _, round := range want {
			if at = roundAfter(alarm, at, at); at.In(location).Format("2006-01-02 15:04 -07") != round {
				t.Errorf("%s: a round at %v, want %s", expression, at.In(location), round)
			}
		}
	}
	f("@daily", "", "2027-01-01T00:00:00Z", "2027-01-02 00:00 +00")
	f("0 9 * * 7", "Asia/Tokyo", "2027-01-01T00:00:00Z", "2027-01-03 09:00 +09")
	f("0 0 13 * FRI", "", "2027-01-07T00:00:00Z", "2027-01-08 00:00 +00", "2027-01-13 00:00 +00") // either day
	f("0 0 L * *", "", "2028-02-01T00:00:00Z", "2028-02-29 00:00 +00")
	f("0 0 29 2 *", "", "2096-03-01T00:00:00Z", "2104-02-29 00:00 +00")
	f("30 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", "2027-03-28 03:30 +02", "2027-03-29 02:30 +02")
	f("30 2 * * *", "Europe/Berlin", "2027-10-30T12:00:00Z", "2027-10-31 02:30 +02", "2027-11-01 02:30 +01")
	f("30 * * * *", "Europe/Berlin", "2027-10-31T00:00:00Z", "2027-10-31 02:30 +02", "2027-10-31 02:30 +01", "2027-10-31 03:30 +01")
	f("0,30 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", "2027-03-28 03:00 +02", "2027-03-28 03:30 +02", "2027-03-29 02:00 +02")
	f("30 2,3 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", "2027-03-28 03:30 +02", "2027-03-29 02:30 +02") // both at once
	f("20,40 2 * * *", "Australia/Lord_Howe", "2027-10-02T00:00:00Z", "2027-10-03 02:40 +11", "2027-10-03 02:50 +11")
	f("0 9,17 30 12 *", "Pacific/Apia", "2011-01-01T00:00:00Z", "2011-12-31 09:00 +14", "2011-12-31 17:00 +14", "2012-12-30 09:00 +14")
	f("0 0 29 2 *", "Europe/Berlin", "2096-03-01T00:00:00Z", "2104-02-29 00:00 +01")
}

// TestCronWhenClocksAreSet compares random expressions with a walk through all minutes around a change of the clocks.
func TestCronWhenClocksAreSet(t *testing.T) {
	const seed, margin = 1, 48 * time.Hour
	expressions := tier.Size(1, 30)
	random := rand.New(rand.NewPCG(seed, 0))
	f := func(zone string, days ...string) {
		t.Helper()
		location, err := time.LoadLocation(zone)
		if err != nil {
			t.Fatal(err)
		}
		for _, day := range slices.Repeat(days, expressions) {
			middle, _ := time.ParseInLocation(time.DateOnly, day, location)
			c := randomCron(random, middle)
			alarm, rounds := api.Alarm{Cron: c.String(), TimeZone: zone}, c.walk(middle.Add(-margin), middle.Add(margin))
			for i := 1; i < len(rounds); i++ {
				last, want := rounds[i-1], rounds[i]
				between := last.Add(time.Duration(random.Int64N(int64(want.Sub(last)))))
				for _, after := range []time.Time{last, between, want.Add(-time.Millisecond)} {
					if got, err := nextMatch(alarm, after); !got.Equal(want) {
						t.Fatalf("seed %d: %q in %s after %v: got %v (%v), want %v", seed, c, zone, after, got.In(location), err, want)
					}
				}
			}
		}
	}
	f("Europe/Berlin", "2027-03-28", "2027-10-31", "2040-12-31") // and the end of a leap year
	f("Australia/Lord_Howe", "2027-10-03", "2027-04-04")         // by 30 minutes
	f("America/Havana", "2027-03-14", "2027-11-07")              // at midnight
	f("America/Santiago", "2027-09-05", "2027-04-04")
	f("Pacific/Apia", "2011-12-30") // by a whole day
}

// listedCron has the minutes, hours and days of the month that an expression matches. An empty list is *.
type listedCron [3][]int

// randomCron prefers the hours in which clocks are set, and the days around a given one.
func randomCron(random *rand.Rand, day time.Time) (c listedCron) {
	choices := listedCron{{0, 10, 15, 29, 30, 40, 45, 59}, {0, 1, 2, 3, 4, 12, 23}, {day.Day() - 1, day.Day(), day.Day()%31 + 1}}
	for field, values := range choices {
		for range random.IntN(5) {
			c[field] = append(c[field], values[random.IntN(len(values))])
		}
	}
	return c
}

func (c listedCron) String() (expression string) {
	for _, values := range c {
		expression += cmp.Or(strings.ReplaceAll(strings.Trim(fmt.Sprint(values), "[]"), " ", ","), "*") + " "
	}
	return expression + "* *"
}

func (c listedCron) matches(shown time.Time) bool {
	has := func(values []int, value int) bool { return values == nil || slices.Contains(values, value) }
	return has(c[0], shown.Minute()) && has(c[1], shown.Hour()) && has(c[2], shown.Day())
}

// walk returns the rounds between two moments, by looking at the clock each minute.
func (c listedCron) walk(from, to time.Time) (rounds []time.Time) {
	clock := func(at time.Time) time.Time {
		return time.Date(at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), 0, 0, time.UTC)
	}
	isFixed, unseen := c[0] != nil && c[1] != nil, clock(from) // the first time that the clock has not reached
	for at := from; at.Before(to); at = at.Add(time.Minute) {
		shown := clock(at)
		if c.matches(shown) && !(isFixed && shown.Before(unseen)) {
			rounds = append(rounds, at)
		}
		for late := at; !unseen.After(shown); unseen, late = unseen.Add(time.Minute), late.Add(time.Minute) {
			if unseen.Before(shown) && c.matches(unseen) {
				rounds = append(rounds, late)
			}
		}
	}
	slices.SortFunc(rounds, time.Time.Compare)
	return slices.CompactFunc(rounds, time.Time.Equal)
}

func TestInvalidSchedules(t *testing.T) {
	f := func(alarm api.Alarm, field string) {
		t.Helper()
		alarm.Name, alarm.Path = "x", "/"
		problem := alarm.Normalize(time.Now())
		if problem == nil {
			problem = CheckSchedule(alarm, time.Now())
		}
		if problem == nil || !strings.Contains(problem.Error(), field) {
			t.Errorf("%+v: %v, want a problem with %s", alarm, problem, field)
		}
	}
	for _, expression := range []string{" ", "* * * *", "* * * * * *", "61 * * * *", "0 0 30 2 *", "@every 1s", "@reboot", "@triggered", "TZ=UTC", "TZ=UTC * * * * *"} {
		f(api.Alarm{Cron: expression}, "cron")
	}
	for _, zone := range []string{"Local", "Mars/Base", "../etc/passwd"} {
		f(api.Alarm{Cron: "@daily", TimeZone: zone}, "time_zone")
	}
	f(api.Alarm{Every: 60, TimeZone: "UTC"}, "time_zone")
	f(api.Alarm{Every: 0.5}, "every")
	f(api.Alarm{Every: -1}, "every")
	f(api.Alarm{Every: 60, Cron: "@daily"}, "every")
}

// TestRounds checks at which seconds the service gets an alarm that repeats each minute.
func TestRounds(t *testing.T) {
	everyMinute := api.Alarm{Name: "x", Every: 60, Method: "POST", Path: "/", Attempts: 1}
	f := func(name string, respond func(r *testRunner, round int) error, meanwhile func(*testRunner), want ...int) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var seconds []int
				var r *testRunner
				start := time.Now()
				r = startRunner(t, func(string, api.Alarm, int) error {
					mu.Lock()
					seconds = append(seconds, int(time.Since(start).Seconds()))
					round := len(seconds)
					mu.Unlock()
					return respond(r, round)
				})
				r.schedule(1, "a", everyMinute)
				meanwhile(r)
				time.Sleep(time.Until(start.Add(250 * time.Second)))
				mu.Lock()
				defer mu.Unlock()
				if !slices.Equal(seconds, want) {
					t.Errorf("rounds at %v, want %v", seconds, want)
				}
			})
		})
	}
	works, nothing := func(*testRunner, int) error { return nil }, func(*testRunner) {}
	apply := func(r *testRunner, record []byte) { _, _ = r.engine.UpdateAlarms(t.Context(), 1, record) }
	f("slow responses", func(*testRunner, int) error { time.Sleep(7 * time.Second); return nil }, nothing, 60, 120, 180, 240)
	f("never dead", func(*testRunner, int) error { return errors.New("no") }, nothing, 60, 120, 180, 240)
	f("missed rounds", works, func(r *testRunner) {
		apply(r, Pause([]byte("a"), true))
		time.Sleep(200 * time.Second)
		apply(r, Pause([]byte("a"), false))
	}, 200, 240)
	f("scheduled at each start", works, func(r *testRunner) {
		for range 5 {
			time.Sleep(45 * time.Second)
			r.schedule(1, "a", everyMinute)
		}
	}, 60, 120, 180, 240)
	f("scheduled by its handler", func(r *testRunner, _ int) error {
		apply(r, r.PutByService(1, []byte("a"), everyMinute, time.Now()))
		return nil
	}, nothing, 60, 120, 180, 240)
	f("another interval", func(r *testRunner, _ int) error {
		slower := everyMinute
		slower.Every = 90
		apply(r, r.PutByService(1, []byte("a"), slower, time.Now()))
		return nil
	}, nothing, 60, 150, 240)
	f("deleted by its handler", func(r *testRunner, round int) error {
		if round == 2 {
			apply(r, Delete([]byte("a"), "x"))
		}
		return nil
	}, nothing, 60, 120)
}

func TestDeleteKey(t *testing.T) {
	store := openTest(t, "")
	defer closeTest(t, store)
	l, key := &log{t: t, to: store, slot: 1}, []byte("a")
	for i := range 3 {
		_, _ = l.apply(put(key, alarmAt(fmt.Sprint(i), time.Now())))
	}
	for range 3 { // the alarm is dead afterwards
		_, _ = l.apply(record{Do: opFailed, Key: key, Name: "0", At: time.Now()}.encode())
	}
	_, _ = l.apply(Pause(key, true))
	_, _ = l.apply(put([]byte("ab"), alarmAt("stays", time.Now())))
	if count, err := l.apply(DeleteKey(key)); count != 3 || err != nil {
		t.Fatalf("deleted %v alarms: %v", count, err)
	}
	if got := store.known.info(1).totals; got != (totals{waiting: 1}) {
		t.Errorf("the slot has %+v", got)
	}
	_, _ = l.apply(Delete([]byte("ab"), "stays"))
	for left := range store.slots().Slot(1).Range([]byte{entryPart}, []byte{troublePart + 1}) {
		t.Errorf("%q is left", left.Key)
	}
}
