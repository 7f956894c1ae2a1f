package sqlite

import (
	"fmt"
	"io/fs"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// TestProblems: a client may repeat a request if the service only was slow or the disk full, and not if it can never succeed.
func TestProblems(t *testing.T) {
	f := func(cause error, ofPlacing, ofUndoing api.Code) {
		t.Helper()
		err := fmt.Errorf("cannot open x.db: %w", cause)
		if placing, undoing := placeProblem(err).Code, undoneProblem(err).Code; placing != ofPlacing || undoing != ofUndoing {
			t.Errorf("%v: got %s and %s, want %s and %s", cause, placing, undoing, ofPlacing, ofUndoing)
		}
	}
	f(dbdisk.ErrBusy, api.CodeServiceUnhealthy, api.CodeWriteUndone)
	f(&fs.PathError{Op: "write", Path: "x.db", Err: syscall.ENOSPC}, api.CodeStorageFull, api.CodeStorageFull)
	f(syscall.EMFILE, api.CodeServiceUnhealthy, api.CodeWriteUndone)
	f(dbformat.ErrUnsupported, api.CodeStateUnusable, api.CodeStateUnusable)
	f(dbformat.ErrEncrypted, api.CodeStateUnusable, api.CodeStateUnusable)
	if code := new(keyFiles).errPending(placeProblem(dbformat.ErrUnsupported)).Code; code != api.CodeStateUnusable {
		t.Errorf("writes that wait for a database that can never be placed: got %s", code)
	}
}
