//go:build linux

package twin

import (
	"slices"
	"testing"
)

// shrink returns a sequence that still fails, and from which no step, fault or route can be removed. An attempt takes seconds,
// so it tries the largest cuts first: all steps of a key, then halves, quarters and so on (Zeller's delta debugging).
func shrink(q sequence, fails func(sequence) bool) sequence {
	try := func(shorter sequence) bool {
		if len(shorter) == 0 || slices.Equal(shorter, q) || !fails(shorter) {
			return false
		}
		q = shorter
		return true
	}
	last := q[len(q)-1]
	try(sequence{last})
	try(slices.DeleteFunc(slices.Clone(q), func(s step) bool { return s.key != last.key }))
	try(changed(q, 0, len(q), func(s *step) { s.fault = noFault }))
	for size := len(q) / 2; size > 0; size = min(size, len(q)) / 2 {
		for from := 0; from < len(q); {
			if !try(slices.Delete(slices.Clone(q), from, min(from+size, len(q)))) {
				from += size
			}
		}
	}
	for i := range q {
		try(changed(q, i, i+1, func(s *step) { s.fault = noFault }))
		try(changed(q, i, i+1, func(s *step) { s.route = byRequest }))
	}
	return q
}

func changed(q sequence, from, to int, change func(*step)) sequence {
	q = slices.Clone(q)
	for i := from; i < to; i++ {
		change(&q[i])
	}
	return q
}

func TestShrink(t *testing.T) {
	q := draw(2, []habit{{Name: "insert", Expect: expectEqual}})
	q[10].habit, q[70].habit, q[70].fault = "first", "second", kill
	got := shrink(q, func(q sequence) bool {
		first := slices.IndexFunc(q, func(s step) bool { return s.habit == "first" })
		return first >= 0 && slices.ContainsFunc(q[first:], func(s step) bool { return s.habit == "second" && s.fault == kill })
	})
	want := changed(sequence{q[10], q[70]}, 0, 2, func(s *step) { s.route = byRequest })
	want[0].fault = noFault
	if !slices.Equal(got, want) {
		t.Errorf("got\n%v\nwant\n%v", got, want)
	}
}
