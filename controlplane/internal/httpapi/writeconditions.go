package httpapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// keyMax is the maximum length of an idempotency key.
const keyMax = 255

type conditionsKey struct{}

// conditions returns what withConditions has read from the request.
func conditions(ctx context.Context) fsm.Origin {
	origin, _ := ctx.Value(conditionsKey{}).(fsm.Origin)
	return origin
}

// withConditions adds the Idempotency-Key and If-Match of a write to its context. If there is a key it also reads the body, because
// the key must not be used again for a different request.
func withConditions(r *http.Request) (*http.Request, *api.Problem) {
	if r.Method == http.MethodGet {
		return r, nil
	}
	key, problem := condition(r, api.HeaderIdempotencyKey)
	if problem != nil {
		return nil, problem
	}
	match, problem := condition(r, "If-Match")
	if problem != nil {
		return nil, problem
	}
	if key == "" && match == "" {
		return r, nil
	}
	var origin fsm.Origin
	if match != "" {
		base, err := strconv.ParseUint(strings.Trim(match, `"`), 10, 53)
		if err != nil || base == 0 || match != strconv.Quote(strconv.FormatUint(base, 10)) {
			return nil, api.NewProblem(api.CodeInvalid, `%s is not the id of a change in quotes, such as "41"`, api.Truncate(match)).InField("If-Match")
		}
		origin.BaseChange = api.ChangeID(base)
	}
	if key != "" && r.URL.Path == snapshotPath {
		return nil, api.NewProblem(api.CodeInvalid, "a restore does not support idempotency keys").InField(api.HeaderIdempotencyKey)
	}
	if key != "" {
		body, problem := wholeBody(r)
		if problem != nil {
			return nil, problem
		}
		if len(key) > keyMax || strings.ContainsFunc(key, func(c rune) bool { return c <= ' ' || c > '~' }) {
			return nil, api.NewProblem(api.CodeInvalid, "it is not 1 to %d visible ASCII characters", keyMax).InField(api.HeaderIdempotencyKey)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		origin.Key, origin.Request = scopeOf(r).ownKey(key), digest(r, body)
	}
	return r.WithContext(context.WithValue(r.Context(), conditionsKey{}, origin)), nil
}

// condition returns the value of a header, "" if there is none. An empty or repeated header is refused, because the condition would
// not be the one that the client expects.
func condition(r *http.Request, name string) (string, *api.Problem) {
	values := r.Header.Values(name)
	switch {
	case len(values) == 0:
		return "", nil
	case len(values) > 1:
		return "", api.NewProblem(api.CodeInvalid, "it is given %d times", len(values)).InField(name)
	case values[0] == "":
		return "", api.NewProblem(api.CodeInvalid, "it is empty").InField(name)
	}
	return values[0], nil
}

// digest identifies a request. The same idempotency key with another digest is refused.
func digest(r *http.Request, body []byte) string {
	sum := sha256.New()
	_, _ = io.WriteString(sum, r.Method+" "+r.URL.RequestURI()+"\n")
	if caller, known := callerOf(r); known {
		_, _ = io.WriteString(sum, caller.String()+"\n") // a client must not see the result of another's request
	}
	_, _ = sum.Write(body)
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// originOf returns who sent a request, and its conditions.
func originOf(r *http.Request) fsm.Origin {
	origin := conditions(r.Context())
	origin.Actor = actor(r)
	return origin
}
