package daemon

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
)

// expiredCheckInterval is how often a process with an expired certificate checks whether it can start.
const expiredCheckInterval = 100 * time.Millisecond

// renewal keeps the certificate of a node or proxy renewed. The zero value does nothing: a member renews its own.
type renewal struct {
	security transport.Security
	members  []string
}

// KeepRenewed has Serve renew the certificate. It also uses the saved members: a process with an expired certificate cannot learn the
// present ones.
func (f *Flags) KeepRenewed(security transport.Security, control []string, dataDir string) {
	f.renewal = renewal{security, client.SavedMembers(dataDir, control)}
}

// start renews the certificate until stop is called, also while the process hands over its work.
func (r renewal) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if r.security.TLS != nil {
		running.Go(func() {
			r.security.TLS.KeepRenewed(ctx, func(ctx context.Context) error { return r.security.Renew(ctx, r.members) })
		})
	}
	return func() { cancel(); running.Wait() }
}

// awaitValid waits until the certificate is valid. It returns false if ctx ends before.
func (r renewal) awaitValid(ctx context.Context) bool {
	for r.security.TLS != nil && time.Now().After(r.security.TLS.Expires()) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(expiredCheckInterval):
		}
	}
	return true
}
