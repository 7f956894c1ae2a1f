package archiving

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
)

// Rollbacks is the type of nodesvc.Config.Rollbacks, which is deprecated. No node calls it.
type Rollbacks interface {
	Await(context.Context, api.Rollback) error
	Upgrades(api.Slot, api.Rollback) ([]Upgrade, api.RestoreCounts, error)
	Request(slot api.Slot, key []byte, rollback api.Rollback) (string, error)
	Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
}

// Upgrade is a result of Rollbacks.
type Upgrade struct {
	Key     []byte
	Request string
	Time    time.Time
}
