package nodesvc

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keytable"
)

// keyLimiter counts the requests of each key, and enforces its limits.
type keyLimiter struct {
	table *keytable.Table
}

func newKeyLimiter() *keyLimiter { return &keyLimiter{table: keytable.New(time.Now())} }

func (l *keyLimiter) now() time.Duration { return time.Since(l.table.Origin()) }

// requests returns how many requests this node has got for a key in the last api.KeyTrafficMinutes. It is cheap enough for a listing.
func (l *keyLimiter) requests(key []byte) uint64 { return l.table.Requests(key, l.now()) }

// minutes returns the requests of a key by minute.
func (l *keyLimiter) minutes(key []byte) []api.KeyMinute { return l.table.Minutes(key, l.now()) }

// forget is for a key that was deleted.
func (l *keyLimiter) forget(key []byte) { l.table.Forget(key) }
