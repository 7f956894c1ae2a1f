package perkey

import (
	"time"

	"github.com/stead-io/stead/api"
)

// wakeup says why and when a key's program starts.
type wakeup struct {
	mayCreate   bool
	reason      string      // for the key's log
	predecessor *activation // has to end first, to make room; nil: there is room
}

// wake gives a sleeping key an activation that runs its program. The roster is locked.
func (r *roster) wake(key []byte, slot api.Slot, w wakeup) (*activation, error) {
	if problem := r.config.Node.Restrictions.CheckSuspended(key); problem != nil { // since the guard has looked
		return nil, problem
	}
	if b := r.backoffs[string(key)]; time.Now().Before(b.until) && b.revision == r.config.Node.Restrictions.Programs().Revision {
		return nil, b.problem()
	}
	var err error
	w.predecessor, err = r.makeRoom()
	if err != nil {
		return nil, err
	}
	return r.begin(key, slot, kindServe, func(a *activation) error { return r.serve(a, w) })
}
