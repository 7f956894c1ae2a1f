package webhooks

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/pace"
)

// responseMax is how much of a response's body is read, in bytes, so that the connection can be reused.
const responseMax = 16 << 10

// delivery sends events to one receiver.
type delivery struct {
	target  target
	key     []byte
	log     Log
	http    *http.Client
	logger  *slog.Logger
	service func() string // see Config

	mu      sync.Mutex
	at      api.EventID // the last event that the receiver accepted
	waiting time.Time   // when the next event was first sent; zero if there is none
	skipped uint64      // log index up to which it was logged that events are lost
	taken   uint64      // number of accepted events
	failed  uint64      // number of failed attempts
}

// resume continues where the previous leader stopped. A new webhook starts with the next event.
func (d *delivery) resume(state *fsm.State) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at, d.waiting = startPosition(d.target, state), time.Time{}
}

// startPosition returns the last event that the log records as accepted, or the latest event for a new webhook.
func startPosition(target target, state *fsm.State) api.EventID {
	at := state.History().EndOfEvents()
	if index, known := state.Delivery(target.digest); known {
		at.Index = index
	}
	return at
}

// resetWaiting is called when this member no longer leads: it does not know how long the receiver keeps refusing.
func (d *delivery) resetWaiting() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting = time.Time{}
}

// run sends events until ctx ends.
func (d *delivery) run(ctx context.Context) {
	failures := 0
	for ctx.Err() == nil {
		changed := d.log.Changed()
		event, due := d.nextEvent(d.log.State())
		if !due {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		d.startWaiting(time.Now())
		err := d.deliver(ctx, event)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			d.delivered(event.ID)
			if failures > 0 {
				d.logger.Info("the webhook accepts events again", "failures", failures)
			}
			failures = 0
		default:
			failures++
			d.refused(failures, err)
			_ = pace.Sleep(ctx, retryDelay(failures, rand.Float64()))
		}
	}
}

// nextEvent returns the next event to send, if there is one. It contains the current state of its change.
func (d *delivery) nextEvent(state *fsm.State) (event api.Event, due bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.at.Generation != state.Generation {
		d.at = startPosition(d.target, state)
	}
	if lost := state.History().LastDroppedIndex(); lost > max(d.at.Index, d.skipped) {
		if d.skipped <= d.at.Index { // logged once, until the receiver accepts an event
			d.logger.Warn("the history no longer has the webhook's next events; they are skipped", "after", d.at, "oldest", state.History().OldestChange())
		}
		d.skipped = lost
	}
	changes := state.History().Events(d.at)
	if len(changes) == 0 {
		return api.Event{}, false
	}
	shown := state.Past().Show(changes[0], false)
	event = api.Event{ID: state.History().EventID(changes[0]), Kind: api.EventChange, Cluster: state.Cluster, Change: &shown}
	if d.service != nil {
		event.Service = d.service()
	}
	return event, true
}

// deliver makes one attempt to send an event.
func (d *delivery) deliver(ctx context.Context, event api.Event) error {
	body, err := json.Marshal(event)
	if err != nil {
		return fmt.Errorf("cannot encode event %s: %w", event.ID, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, d.target.url, bytes.NewReader(body))
	if err != nil {
		return errors.New("cannot make a request to the URL")
	}
	request.Header.Set("Content-Type", api.TypeJSON)
	request.Header.Set(api.HeaderSignature, sign(d.key, time.Now(), body))
	response, err := d.http.Do(request)
	if err != nil {
		return withoutURL(err)
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, responseMax)) // the content does not matter
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the response was %d", response.StatusCode)
	}
	return nil
}

// withoutURL removes the URL from an error, because it may contain secrets that must not be logged.
func withoutURL(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	return err
}

// startWaiting records when the next event was first sent.
func (d *delivery) startWaiting(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waiting.IsZero() {
		d.waiting = now
	}
}

func (d *delivery) delivered(id api.EventID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at, d.waiting = id, time.Time{}
	d.taken++
}

// refused counts a failed attempt. Only the first in a row is logged as a warning.
func (d *delivery) refused(failures int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failed++
	level := slog.LevelDebug
	if failures == 1 {
		level = slog.LevelWarn
	}
	d.logger.Log(context.Background(), level, "the webhook did not accept an event; trying again", "error", err, "failures", failures)
}

// position returns the last log entry whose events were all accepted.
func (d *delivery) position() fsm.WebhookProgress {
	state := d.log.State()
	d.mu.Lock()
	defer d.mu.Unlock()
	index := d.at.Index
	for _, change := range state.History().Events(d.at) {
		if change.Updated == index {
			index-- // some of that entry's events are still to be sent
			break
		}
	}
	return fsm.WebhookProgress{Webhook: d.target.digest, Index: index}
}

// lag is how long the receiver has not accepted the next event, 0 if there is none.
func (d *delivery) lag(now time.Time) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waiting.IsZero() {
		return 0
	}
	return now.Sub(d.waiting)
}
