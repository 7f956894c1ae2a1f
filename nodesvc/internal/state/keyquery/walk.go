package keyquery

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysql"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlquery"
)

const (
	// slotsAtOnce is how many slots are listed together. Their confirmations share messages, and their waits overlap.
	slotsAtOnce = 64
	// confirmTimeout is how long a read waits for the replicas, or for a handover.
	confirmTimeout = 5 * time.Second
)

// walk is the work on one request: slot after slot, and key after key.
type walk struct {
	*Server
	request      keysql.Request
	out          http.ResponseWriter
	keys, failed int
}

// listing is the keys of a slot that are still to be asked.
type listing struct {
	keys []string
	err  error
}

// run sends the frames of all slots. If it returns an error, the member asks again for the rest.
func (w *walk) run(ctx context.Context) error {
	for some := range slices.Chunk(w.request.Slots, slotsAtOnce) {
		listings := make([]listing, len(some))
		var listers sync.WaitGroup
		for i, from := range some {
			listers.Go(func() { listings[i].keys, listings[i].err = w.list(ctx, from) })
		}
		listers.Wait()
		for i, from := range some {
			if err := w.slot(ctx, from.Slot, listings[i]); err != nil {
				return err
			}
		}
		if err := http.NewResponseController(w.out).Flush(); err != nil {
			return err
		}
	}
	return nil
}

func (w *walk) confirmed(ctx context.Context, slot api.Slot, read func() error) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return w.node.ReadSlot(ctx, slot, read)
}

func (w *walk) list(ctx context.Context, from keysql.Cursor) (keys []string, err error) {
	if !w.request.All {
		keys = []string{decoded(w.request.Key)}
	} else {
		err = w.confirmed(ctx, from.Slot, func() (err error) {
			keys, err = w.databases.keys(from.Slot)
			return err
		})
	}
	after, prefix := decoded(from.After), decoded(w.request.Prefix)
	return slices.DeleteFunc(keys, func(key string) bool { return key <= after || !strings.HasPrefix(key, prefix) }), err
}

// decoded returns a key of a valid request, or "" for "".
func decoded(text string) string {
	key, _ := api.DecodeKey(text)
	return string(key)
}

// slot sends a frame for each key, and one for the slot's end.
func (w *walk) slot(ctx context.Context, slot api.Slot, listed listing) error {
	if listed.err != nil {
		return errors.Join(keysql.WriteFrame(w.out, keysql.Frame{Slot: slot, Error: problemOf(listed.err)}, nil), ctx.Err())
	}
	for _, key := range listed.keys {
		frame := keysql.Frame{Slot: slot, Key: api.EncodeKey([]byte(key))}
		result, err := w.query(ctx, slot, []byte(key))
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, errNoDatabase):
		case err == nil:
			frame.Columns = result.Columns
		case problemOf(err).Retryable(): // it is not the key's fault
			return w.interrupt(slot, problemOf(err))
		default:
			frame.Error = problemOf(err)
			w.failed++
		}
		w.keys++
		if err := errors.Join(keysql.WriteFrame(w.out, frame, result.Rows), http.NewResponseController(w.out).Flush()); err != nil {
			return err
		}
	}
	return keysql.WriteFrame(w.out, keysql.Frame{Slot: slot}, nil)
}

// interrupt ends a slot before its last key. Unless the slot has only left, the next ones would wait just as long, so the walk ends too.
func (w *walk) interrupt(slot api.Slot, why *api.Problem) error {
	if err := keysql.WriteFrame(w.out, keysql.Frame{Slot: slot, Error: why}, nil); err != nil || why.Code == api.CodeNotOwner {
		return err
	}
	return why
}

// query runs the statement for a key. The slot is free to move meanwhile: the snapshot stays readable.
func (w *walk) query(ctx context.Context, slot api.Slot, key []byte) (sqlquery.Result, error) {
	var database *snapshot
	defer func() { database.close() }()
	err := w.confirmed(ctx, slot, func() (err error) {
		database.close() // if read is called again
		database, err = w.databases.open(slot, key, w.request.Database)
		return err
	})
	if err != nil {
		return sqlquery.Result{}, err
	}
	return w.runner.Run(ctx, sqlquery.Query{SQL: w.request.SQL, Database: database, Size: database.size, Timeout: w.request.TimeLimit()})
}
