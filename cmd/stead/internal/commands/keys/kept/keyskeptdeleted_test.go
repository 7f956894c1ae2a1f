package kept

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestChooseDeleted(t *testing.T) {
	var deleted []api.KeptFile
	for i, name := range []string{"a b", "dir/x", "a b", "dir/", "dirt", "p/a", "p/", "p"} {
		deleted = append(deleted, api.KeptFile{Name: fmt.Sprint("deleted-", i), File: api.EncodeKey([]byte(name)), Time: time.Unix(int64(i), 0)})
	}
	f := func(want string, wanted ...string) {
		t.Helper()
		files, err := chooseDeleted(deleted, wanted)
		got := ""
		for _, file := range files {
			got += strings.TrimPrefix(file.Name, "deleted-")
		}
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q and %v, want %q", wanted, got, err, want)
		}
	}
	f("23147")
	f("2", "a b")
	f("2", "a%20b")
	f("7", "p")
	f("65", "p/a")
	f("31", "./dir/")
	f("0", "deleted-0")
	f("03147", ".", "deleted-0")
	f("", "deleted-0", "deleted-2")
	f("", "dir", "typo")
}
