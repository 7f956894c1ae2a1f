package perkey

import (
	"errors"
	"maps"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// backoff is why a key's program is not started for a while.
type backoff struct {
	crashes  int // in a row
	until    time.Time
	cause    error
	revision uint64 // of the releases; another one may have the remedy
}

func (b backoff) problem() *api.Problem {
	if errors.As(b.cause, new(*localdirs.Refusal)) {
		return problemOf(b.cause)
	}
	reason := "the key's log says why"
	if excess := excessIn(b.cause); excess != nil {
		reason = excess.Error()
	}
	return api.NewProblem(api.CodeKeySuspended, "the key's program has failed, and is started again in %v; %s",
		max(time.Until(b.until), time.Second).Round(time.Second), reason).WithNext("to try at once: stead keys restart KEY")
}

// backOff counts a crash of a key, and returns for how long its program is not started. ranFor is 0 if the program has not become ready.
func (r *roster) backOff(key []byte, cause error, ranFor time.Duration) (backoff, time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	crashes, wait := decide.AfterCrash(r.backoffs[string(key)].crashes, ranFor)
	b := backoff{crashes: crashes, until: time.Now().Add(wait), cause: cause, revision: r.config.Node.Restrictions.Programs().Revision}
	r.backoffs[string(key)] = b
	return b, wait
}

// forgive forgets the crashes of a key.
func (r *roster) forgive(key []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.backoffs, string(key))
}

// forgiveOld forgets the crashes of the keys whose backoffs have long been over.
func (r *roster) forgiveOld() {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.backoffs, func(_ string, b backoff) bool { return time.Since(b.until) > decide.BackoffMax })
}
