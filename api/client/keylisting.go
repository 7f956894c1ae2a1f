package client

import (
	"context"
	"encoding/hex"
	"net/url"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
)

// Limits of one attempt, for requests that a member passes on to nodes.
const (
	keyPageTimeout = time.Minute
	keyTimeout     = 10 * time.Second
)

// KeyQuery selects a page of keys. Its zero value selects the largest ones.
type KeyQuery struct {
	Prefix []byte
	Order  api.KeyOrder
	Limit  int    // at most api.KeyPageMax; 0: api.KeyPageDefault
	After  string // Next of the page before
}

// Keys returns a page of the keys that have state. The caller must look at Missing: the page lacks the keys of these slots.
func (c *Client) Keys(ctx context.Context, query KeyQuery) (api.KeyPage, error) {
	values := pageValues(query.After, query.Limit)
	if len(query.Prefix) > 0 {
		values.Set("prefix_hex", hex.EncodeToString(query.Prefix))
	}
	if query.Order != "" {
		values.Set("sort", string(query.Order))
	}
	return call[api.KeyPage](ctx, c, get("list keys", "/v1/keys", values).slow(keyPageTimeout))
}

// Key describes a key. If nothing is known of it, the error has api.CodeKeyUnknown.
func (c *Client) Key(ctx context.Context, key []byte) (api.KeyDetail, error) {
	return call[api.KeyDetail](ctx, c, get("show the key", "/v1/keys/show", url.Values{"key_hex": {hex.EncodeToString(key)}}).slow(keyTimeout))
}

// KeyLog returns the last lines that a key's program has written, at most limit; 0 means api.KeyLogLinesMax. after is empty, or Next of
// an earlier result.
func (c *Client) KeyLog(ctx context.Context, key []byte, after string, limit int) (api.KeyLog, error) {
	return c.KeyLogSince(ctx, key, time.Time{}, after, limit)
}

// KeyLogSince is KeyLog for the lines from a time on. Unless that is zero, a limit of 0 means all of them.
func (c *Client) KeyLogSince(ctx context.Context, key []byte, since time.Time, after string, limit int) (api.KeyLog, error) {
	values := pageValues(after, limit)
	if values.Set("key_hex", hex.EncodeToString(key)); !since.IsZero() {
		values.Set("since", since.Format(time.RFC3339Nano))
	}
	return call[api.KeyLog](ctx, c, get("read the key's output", "/v1/keys/logs", values).slow(keyTimeout))
}

// UsageQuery selects a page of usage.
type UsageQuery struct {
	Key      []byte    // nil: all keys
	From, To time.Time // the first and the last day
	After    string    // Next of the page before
}

// Usage returns a page of what keys have used. If a slot does not respond, it fails.
func (c *Client) Usage(ctx context.Context, query UsageQuery) (api.UsagePage, error) {
	values := pageValues(query.After, 0)
	values.Set("from", query.From.UTC().Format(time.DateOnly))
	if values.Set("to", query.To.UTC().Format(time.DateOnly)); query.Key != nil {
		values.Set("key_hex", hex.EncodeToString(query.Key))
	}
	return call[api.UsagePage](ctx, c, get("read the usage", "/v1/keys/usage", values).slow(keyPageTimeout))
}

func pageValues(after string, limit int) url.Values {
	values := url.Values{}
	if after != "" {
		values.Set("after", after)
	}
	if limit != 0 {
		values.Set("limit", strconv.Itoa(limit))
	}
	return values
}
