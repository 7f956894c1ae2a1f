package perkey

import (
	"errors"
	"maps"
	"sync"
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

// backoffs has the keys whose programs have crashed.
type backoffs struct {
	config *Config
	mu     *sync.Mutex // that of the roster, which reads a key's backoff together with its activation
	byKey  map[string]backoff
}

// backOff counts a crash of a key, and returns for how long its program is not started. ranFor is 0 if the program has not become ready.
func (s *backoffs) backOff(key []byte, cause error, ranFor time.Duration) (backoff, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	crashes, wait := decide.AfterCrash(s.byKey[string(key)].crashes, ranFor)
	b := backoff{crashes: crashes, until: time.Now().Add(wait), cause: cause, revision: s.config.Node.Restrictions.Programs().Revision}
	s.byKey[string(key)] = b
	return b, wait
}

// forgive forgets the crashes of a key.
func (s *backoffs) forgive(key []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byKey, string(key))
}

// forgiveOld forgets the crashes of the keys whose backoffs have long been over.
func (s *backoffs) forgiveOld() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.byKey, func(_ string, b backoff) bool { return time.Since(b.until) > decide.BackoffMax })
}
