package alarms

import (
	"bytes"
	"fmt"
	"testing"
)

func marksText(t *testing.T, s *Store) (text string) {
	t.Helper()
	jobs, err := s.Jobs(0)
	if err != nil {
		t.Fatal(err)
	}
	for _, job := range jobs {
		for mark, err := range s.Marks(0, job, nil) {
			if err != nil {
				t.Fatal(err)
			}
			text += fmt.Sprintf("%d:%s=%d%s ", job.ID, mark.Key, mark.Status, mark.Response)
		}
	}
	return text
}

func TestMarks(t *testing.T) {
	s := openTest(t, "")
	defer closeTest(t, s)
	l, one, two := &log{t: t, to: s}, Job{1, 1<<64 - 1}, Job{2, 7}
	toDo := func(key string) KeyMark { return KeyMark{Key: []byte(key), Status: MarkToDo, IsNew: true} }
	failed := func(key string) KeyMark {
		return KeyMark{Key: []byte(key), Status: MarkFailed, Response: "!"}
	}
	f := func(record []byte, want string) {
		t.Helper()
		if _, err := l.apply(record); err != nil {
			t.Fatal(err)
		}
		view, err := s.View(0)
		if got := marksText(t, s); err != nil || got != want || (view == nil) != (want == "") || s.IsSlotPaused(0) {
			t.Fatalf("after %s: %q, view %v, %v; want %q", record, got, view, err, want)
		}
		if view == nil {
			return
		}
		defer view.Close()
		var state bytes.Buffer
		copied := openTest(t, "")
		defer closeTest(t, copied)
		if _, err = view.WriteTo(&state); err == nil {
			err = copied.Restore(0, l.position(), &state)
		}
		if got := marksText(t, copied); err != nil || got != want {
			t.Fatalf("a copy has %q, %v; want %q", got, err, want)
		}
	}
	f(SetMarks(one, []KeyMark{failed("a")}), "") // an outcome needs a mark
	f(SetMarks(one, []KeyMark{toDo("a"), toDo("ab"), toDo("b")}), "1:a=1 1:ab=1 1:b=1 ")
	f(SetMarks(two, []KeyMark{toDo("a")}), "1:a=1 1:ab=1 1:b=1 2:a=1 ")
	f(SetMarks(one, []KeyMark{failed("a"), failed("ab")}), "1:a=3! 1:ab=3! 1:b=1 2:a=1 ")
	f(SetMarks(one, []KeyMark{toDo("ab")}), "1:a=3! 1:ab=3! 1:b=1 2:a=1 ")
	f(DeleteKey([]byte("a")), "1:ab=3! 1:b=1 ")
	f(SweepMarks(one, Sweep{Before: 1}), "1:ab=3! ")
	f(SweepMarks(Job{1, 5}, Sweep{All: true}), "1:ab=3! ")
	f(SweepMarks(one, Sweep{All: true}), "")
	f(SetMarks(two, []KeyMark{toDo("c")}), "2:c=1 ")
	f(SetMarks(two, []KeyMark{{Key: []byte("c")}}), "")
}
