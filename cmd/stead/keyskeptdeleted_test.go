package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestChooseDeleted(t *testing.T) {
	var deleted []api.KeptFile
	for i, name := range []string{"a b", "dir/x", "a b", "dir/", "dirt"} {
		deleted = append(deleted, api.KeptFile{Name: fmt.Sprint("deleted-", i), File: api.EncodeKey([]byte(name))})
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
	f("2314")
	f("2", "a b")
	f("31", "./dir/")
	f("0", "deleted-0")
	f("0314", ".", "deleted-0")
	f("", "deleted-0", "deleted-2")
	f("", "dir", "typo")
}
