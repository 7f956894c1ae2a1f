package fsm

import (
	"fmt"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// attemptMark parts an idempotency key from what follows it in the keys of the request's other attempts. No client can send it.
const attemptMark = "\t"

// Attempt is an attempt at a request with an idempotency key.
type Attempt struct {
	Time time.Time
	Life api.Life // as in Origin
	// Change is the one that the attempt has made. With IsRefused, it is the newest one of that time.
	Change    api.ChangeID
	IsRefused bool
}

// Again returns the origin of another attempt at a request, after the one that has made a change which has failed.
func (o Origin) Again(failed api.ChangeID) Origin {
	if o.BaseChange = 0; o.Key != "" {
		o.Key += fmt.Sprint(attemptMark, "after ", failed)
	}
	return o
}

// Attempts returns those that the state remembers of a request, the oldest first.
func (s *State) Attempts(origin Origin) (attempts []Attempt) {
	if origin.Key == "" {
		return nil
	}
	for _, stored := range s.results.Items {
		if stored.Request != origin.Request {
			continue
		}
		if key, _, _ := strings.Cut(stored.Key, attemptMark); key == origin.Key {
			attempts = append(attempts, Attempt{Time: time.UnixMilli(stored.Time), Life: stored.Life, Change: stored.Change, IsRefused: stored.IsRefused})
		}
	}
	return attempts
}

// noteRefusal remembers the first attempt at a request about a key. The request may be tried again, and its idempotency key stays free.
func (t *txn) noteRefusal() {
	header := t.header
	if header.Life == "" || header.Key == "" || len(t.state.Attempts(header.Origin)) > 0 {
		return
	}
	t.state.results.List = t.state.results.Append(&keyedResult{
		Key: header.Key + attemptMark + "refused " + header.Request, Request: header.Request, Time: header.Time,
		Change: t.state.History().NewestChange(), Version: t.state.Version(), Life: header.Life, IsRefused: true,
	})
}
