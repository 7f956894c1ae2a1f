package sqlite

import (
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// TestWhoseDamage: a damaged store is the node's fault, and only a damaged database the service's.
func TestWhoseDamage(t *testing.T) {
	f := func(cause error, want api.Code) {
		t.Helper()
		err := fmt.Errorf("cannot read database: %w", cause)
		if placing, undoing := placeProblem(err).Code, undoneProblem(err).Code; placing != want || undoing != want {
			t.Errorf("%v: got %s and %s, want %s", cause, placing, undoing, want)
		}
	}
	f(sticky.ErrDamaged, api.CodeStorageFailed)
	f(dbformat.ErrDamaged, api.CodeStateUnusable)
}
