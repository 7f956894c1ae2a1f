package keyusage

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/hosting/annex"
)

// The counters of a row. Their order is stored: never change it.
const (
	requests = iota
	bytesIn
	bytesOut
	awakeMillis
	cpuMillis
	counters
)

// day counts days since 1970, in UTC.
type day int64

const daySeconds = 24 * 60 * 60

func dayOf(t time.Time) day { return day(max(0, t.Unix()) / daySeconds) }

// firstKept returns the oldest day that has not expired.
func firstKept(now time.Time) day {
	year, month, _ := now.UTC().Date()
	return dayOf(time.Date(year, month-api.UsageMonths, 1, 0, 0, 0, 0, time.UTC))
}

// row is what a key has used on a day, or a part of that. The data of an annex is rows, each as uvarints:
//
//	day, times 2; plus 1 if isFound | stored | counters
//
// Each batch begins with a label, except those that earlier versions have stored; see lives.go.
type row struct {
	day    day
	stored int64 // bytes. The key has this size until a later row
	used   [counters]int64
	// isFound says that the row only tells of a size that the store has had since the day, or since the last row if that is later.
	isFound bool
}

// found returns the row for the size that a key has. It makes up for a row that a kill has lost, and for the time before the first one.
func found(state nodesvc.KeyState) row {
	return row{day: dayOf(state.Written), stored: state.Bytes, isFound: true}
}

// rows have at most one row for each day, in order.
type rows []row

func (r rows) add(more row) rows {
	if more.isFound && len(r) > 0 {
		more.day = max(more.day, r[len(r)-1].day)
	}
	i, exists := slices.BinarySearchFunc(r, more.day, func(r row, d day) int { return cmp.Compare(r.day, d) })
	if !exists {
		r = slices.Insert(r, i, row{day: more.day})
	}
	r[i].stored = more.stored
	for counter, used := range more.used {
		r[i].used[counter] += used
	}
	return r
}

// sum adds the rows of some data up, whichever lives they belong to.
func sum(data []byte) rows { return ledgerOf(data).total() }

func decode(data []byte) (all []row) {
	for in := annex.Fields(data); len(in) > 0; {
		head := in.Number()
		next := row{day: day(head >> 1), isFound: head&1 == 1, stored: int64(in.Number())}
		for counter := range next.used {
			next.used[counter] = int64(in.Number())
		}
		all = append(all, next)
	}
	return all
}

func encode(all []row) (data []byte) {
	for _, r := range all {
		head := uint64(r.day) << 1
		if r.isFound {
			head++
		}
		data = binary.AppendUvarint(binary.AppendUvarint(data, head), uint64(r.stored))
		for _, used := range r.used {
			data = binary.AppendUvarint(data, uint64(used))
		}
	}
	return data
}

// newest returns all rows that a report may need, with a month to spare. It asks no clock, because a wrong one would delete usage.
func (r rows) newest() rows { return r[max(0, len(r)-api.UsageDaysMax-31):] }

// atLeast returns the rows with each counter raised to that of a backup. The sizes of the backup count only for days that r lacks.
func (r rows) atLeast(backup rows) rows {
	for _, b := range backup {
		if i := slices.IndexFunc(r, func(r row) bool { return r.day == b.day }); i >= 0 {
			b.stored = r[i].stored
			for counter, used := range r[i].used {
				b.used[counter] = max(0, b.used[counter]-used)
			}
		}
		r = r.add(b)
	}
	return r
}

// report returns the days from one to another, and whether the key has used anything in them.
func (r rows) report(from, to day, now time.Time) (u api.KeyUsage, hasUsed bool) {
	count, first, today := to-from+1, firstKept(now), dayOf(now)
	u = api.KeyUsage{
		Requests: make([]int64, count), BytesIn: make([]int64, count), BytesOut: make([]int64, count),
		AwakeSeconds: make([]float64, count), CPUSeconds: make([]float64, count), StoredBytes: make([]int64, count),
	}
	var last row
	for d := max(from, first); d <= to; d++ {
		for ; len(r) > 0 && r[0].day <= d; r = r[1:] {
			last = r[0]
		}
		if last.day != d {
			last.used = [counters]int64{}
		}
		if last.day == d || d <= today {
			i := d - from
			u.Requests[i], u.BytesIn[i], u.BytesOut[i], u.StoredBytes[i] = last.used[requests], last.used[bytesIn], last.used[bytesOut], last.stored
			u.AwakeSeconds[i], u.CPUSeconds[i] = float64(last.used[awakeMillis])/1000, float64(last.used[cpuMillis])/1000
			hasUsed = hasUsed || last.stored > 0 || last.used != [counters]int64{}
		}
	}
	return u, hasUsed
}
