package client

import (
	"context"
	"crypto/rand"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
)

type (
	idempotencyKey struct{}
	ifMatchKey     struct{}
)

// WithIdempotencyKey sets the Idempotency-Key of a write with the returned context. Writes with the same key, even of
// different clients, are applied once and get the same response. Without it the client generates a key for each write by
// an operator, so that it can retry the write.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, idempotencyKey{}, key)
}

// WithIfMatch makes writes with the returned context fail, with status 412, if there is a newer change than the given one.
func WithIfMatch(ctx context.Context, newest api.ChangeID) context.Context {
	return context.WithValue(ctx, ifMatchKey{}, newest)
}

// conditions are the headers that make a write conditional.
type conditions struct {
	key   string // Idempotency-Key; empty: none
	match api.ChangeID
}

// conditionsOf returns the conditions of a request, from its context. Beats and reads have none.
func conditionsOf(ctx context.Context, req request) conditions {
	if req.method == http.MethodGet || req.once {
		return conditions{}
	}
	var c conditions
	c.match, _ = ctx.Value(ifMatchKey{}).(api.ChangeID)
	if c.key, _ = ctx.Value(idempotencyKey{}).(string); c.key == "" && req.keyed {
		c.key = rand.Text()
	}
	return c
}

func (c conditions) writeTo(header http.Header) {
	if c.key != "" {
		header.Set(api.HeaderIdempotencyKey, c.key)
	}
	if c.match != 0 {
		header.Set("If-Match", strconv.Quote(strconv.FormatUint(uint64(c.match), 10)))
	}
}
