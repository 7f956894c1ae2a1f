package kv

import (
	"errors"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// write is a PUT or DELETE request.
type write struct {
	method      string
	at          entryPlace
	conditions  conditions
	idempotency string // the Idempotency-Key; empty: none
	fingerprint fingerprint
	entry       storedEntry // of a PUT
}

// writeDecision is the outcome of a write that is carried out. A write that was carried out before has no record.
type writeDecision struct {
	record []byte
	result writeResult
}

// conflict says that the conditions of a write are not met. tag is the present ETag, empty if there is no entry.
type conflict struct{ tag string }

func (*conflict) Error() string { return "the entry does not meet the conditions of the request" }

// prepareWrite decides the outcome of a write. The key is locked, so the outcome is still right when the record is applied.
func (s *store) prepareWrite(request write, now time.Time) (writeDecision, error) {
	if request.idempotency != "" {
		earlier, found, err := s.storedResult(request.at, request.idempotency)
		switch {
		case err != nil:
			return writeDecision{}, err
		case found && earlier.fingerprint != request.fingerprint:
			return writeDecision{}, api.NewProblem(api.CodeKeyReused, "%s was used for another write of this sharding key", request.idempotency).
				InField(api.HeaderIdempotencyKey)
		case found:
			return writeDecision{result: earlier.writeResult}, nil
		}
	}
	outcome, err := s.outcomeOf(request)
	if err != nil {
		return writeDecision{}, err
	}
	r := record{
		outcome: outcome, at: request.at, time: uint64(now.UnixMilli()),
		idempotency: request.idempotency, fingerprint: request.fingerprint,
	}
	if outcome != deleted {
		r.entry = request.entry
	}
	return writeDecision{record: r.append(), result: writeResult{outcome: outcome, version: r.entry.Version}}, nil
}

// outcomeOf returns what a write will do. It returns slotstore.ErrAbsent or a *conflict if the write changes nothing.
func (s *store) outcomeOf(request write) (outcome, error) {
	tag := ""
	entry, err := s.Get(request.at)
	switch {
	case err == nil:
		tag = entry.Version.ETag()
	case !errors.Is(err, slotstore.ErrAbsent):
		return 0, err
	}
	switch {
	case request.conditions.check(request.method, tag) != http.StatusOK:
		return 0, &conflict{tag: tag}
	case request.method == http.MethodPut && tag == "":
		return created, nil
	case request.method == http.MethodPut:
		return replaced, nil
	case tag == "":
		return 0, slotstore.ErrAbsent
	default:
		return deleted, nil
	}
}
