package rewrite

import (
	"os"
	"strings"
	"testing"
	"time"
)

const unknown = -1

// TestDecide follows a file whose stored version has 100 bytes. Each step lets 2 s pass, and is one of these:
//
//	step  the file                                        step  the file
//	+     grows by 10 bytes, just before a safe request   0     is emptied
//	!     grows, and an unsafe request needs the cut      a     is closed and opened again, empty
//	.     is quiet                                        c     is closed
//	=     is changed in place                             e     is closed by an end with status 0
//
// The step s is the stop signal. The step o overwrites the stored bytes, and keeps their size.
func TestDecide(t *testing.T) {
	f := func(name string, flags int, isKept bool, steps, want string) {
		t.Helper()
		w, file := Writer{IsLasting: isKept, isKept: isKept}, File{StoredSize: 100, IsOpen: true, IsOverwritten: true, IsOfDatabase: name == "database"}
		cut := Cut{Now: time.Unix(1e9, 0), OpenFlags: func(uint64) (int, bool) { return max(flags, 0), flags != unknown }}
		w.seen.Size = file.StoredSize
		var got []string
		for _, step := range steps {
			cut.Now, cut.MayLeave = cut.Now.Add(2*time.Second), step != '!'
			if strings.ContainsRune("+!=a0o", step) {
				file.Stamp.Changed = cut.Now.UnixNano()
			}
			switch step {
			case '+', '!':
				file.Stamp.Size += 10
			case 'a':
				w, file.Stamp.Size = w.Reopened(), 0
			case 'o':
				file.Stamp.Size = file.StoredSize
			case '0':
				file.Stamp.Size = 0
			case 'c', 'e':
				file.IsOpen, cut.HasEndedWell = false, step == 'e'
			case 's':
				w.NoteStop()
				cut.IsStopping = true
				continue
			}
			action := w.Decide(file, cut)
			if !w.IsHalf() {
				file.StoredSize = file.Stamp.Size
			}
			got = append(got, [...]string{"take", "retain", "wait", "leave"}[action])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", name, got, want)
		}
	}
	f("quick", os.O_WRONLY, false, "+c", "wait take")
	f("slow", os.O_WRONLY, false, "++..+", "wait leave leave leave leave")
	f("outgrows the whole one", os.O_WRONLY, false, "+++++++++++c", "wait"+strings.Repeat(" leave", 10)+" take")
	f("closed too early", os.O_WRONLY, false, "++c", "wait leave retain")
	f("without descriptors", unknown, false, "++.", "wait leave leave")
	f("unsafe request", os.O_WRONLY, false, "++!+", "wait leave retain take")
	f("stop", os.O_WRONLY, false, "++sc", "wait leave leave")
	f("stop with status 0", os.O_WRONLY, false, "+.se", "wait leave leave")
	f("begun after the stop signal", os.O_WRONLY, false, "sc", "retain")
	f("store", os.O_RDWR, false, "++.", "wait leave retain")
	f("store that is busy", os.O_RDWR, false, "++=", "wait leave retain")
	f("overwritten before it is cut", os.O_RDWR, false, "ooo", "wait retain take")
	f("empty", os.O_RDWR, false, "0..sc", "wait leave leave leave")
	f("empty on purpose", os.O_RDWR, false, "0.se", "wait leave retain")
	f("kept open", os.O_RDWR, true, "0++.", "leave leave leave retain")
	f("kept open, for a write", os.O_RDWR, true, "!", "retain")
	f("log", os.O_WRONLY|os.O_APPEND, true, "0+", "retain take")
	f("journal after a snapshot", os.O_WRONLY, true, "a.", "wait retain")
	f("database", os.O_WRONLY, false, "++", "wait take")
}
