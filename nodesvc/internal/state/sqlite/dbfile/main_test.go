package dbfile

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	SmallMax = 128 << 10 // so that a large database is cheap
	goleak.VerifyTestMain(m)
}
