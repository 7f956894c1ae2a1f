package journal

import (
	"bytes"
	"testing"
)

func FuzzJournal(f *testing.F) {
	header := append([]byte(journalMagic), 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 2, 0, 0, 0, 2, 0)
	f.Add(append(append(append(header, make([]byte, 512-len(header))...), 0, 0, 0, 2), make([]byte, 516)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		j, err := Read(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		if j == nil {
			return
		}
		for number, at := range j.Pages {
			if number == 0 || number > j.PageCount || at+int64(j.PageSize) > int64(len(data)) {
				t.Fatalf("page %d of %d is at %d of %d bytes", number, j.PageCount, at, len(data))
			}
		}
	})
}
