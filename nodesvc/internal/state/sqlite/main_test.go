package sqlite

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

func TestMain(m *testing.M) {
	dbfile.SmallMax = 128 << 10 // so that a large database is cheap
	goleak.VerifyTestMain(m)
}
