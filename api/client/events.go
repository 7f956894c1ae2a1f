package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// Limits of the event stream.
const (
	eventSilenceMax = 40 * time.Second // members send at least a comment every 15 s
	eventLineMax    = 1 << 20          // bytes
)

var (
	errEventsEnded  = errors.New("the member ended the stream")
	errEventsSilent = errors.New("the member has sent nothing for too long")
)

// Events calls onEvent for each event, in the order of the log, until the context ends. It begins after the event with the
// id after, or with the next new one if after is zero. It returns the context's error, or an error if the cluster does not
// support events.
//
// If a stream ends, the client continues with the next member. No event is delivered twice, and none is lost without an
// [api.EventReset]. Several events about the same change, while the client was not connected, may be delivered as one.
func (c *Client) Events(ctx context.Context, after api.EventID, onEvent func(api.Event)) error {
	l := &eventReader{client: c, at: after, onEvent: onEvent}
	failures := 0
	for {
		member := c.members.preferredMember()
		progressed, err := l.readStream(ctx, member)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !tryNextMember(err) {
			return fmt.Errorf("cannot follow events: %w", err)
		}
		if progressed {
			failures = 0
		}
		c.logger.Debug("event stream ended", "member", c.members.url(member), "error", err)
		c.skip(member)
		_ = wait(ctx, watchBackoff.after(failures))
		failures++
	}
}

// eventReader follows events from member to member.
type eventReader struct {
	client  *Client
	at      api.EventID // of the last event or position received; zero before the first
	onEvent func(api.Event)
}

// readStream reads one member's stream until it ends. progressed reports whether it had an event or a position.
func (l *eventReader) readStream(ctx context.Context, member int) (progressed bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(eventSilenceMax, func() { cancel(errEventsSilent) })
	defer silence.Stop()
	sent, err := l.client.newRequest(ctx, member, request{method: http.MethodGet, path: "/v1/events", accept: api.TypeEvents})
	if err != nil {
		return false, err
	}
	if l.at != (api.EventID{}) {
		sent.Header.Set("Last-Event-ID", l.at.String())
	}
	response, err := l.client.http.Do(sent)
	if err != nil {
		return false, unwrapNetError(err)
	}
	defer response.Body.Close()
	cluster := api.ClusterID(response.Header.Get(api.HeaderCluster))
	if err := l.client.checkCluster(ctx, member, http.MethodGet, cluster); err != nil {
		return false, err
	}
	if err := checkStream(response); err != nil {
		return false, err
	}
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, eventLineMax)
	var block sseEvent
	for lines.Scan() {
		silence.Reset(eventSilenceMax)
		if line := lines.Text(); line != "" {
			block.add(line)
			continue
		}
		if err := l.deliver(block, cluster); err != nil {
			return progressed, err
		}
		progressed, block = progressed || block.id != "", sseEvent{}
	}
	return progressed, errors.Join(errEventsEnded, context.Cause(ctx), lines.Err())
}

// checkStream returns an error if a response is not an event stream.
func checkStream(response *http.Response) error {
	kind, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	if response.StatusCode == http.StatusOK && kind == api.TypeEvents {
		return nil
	}
	body, err := readAtMost(io.LimitReader(response.Body, eventLineMax), eventLineMax)
	if err != nil {
		return err
	}
	if err := (resp{status: response.StatusCode, kind: kind, body: body}).failure(); err != nil {
		return err
	}
	return fmt.Errorf("the response is %q, not an event stream", api.Truncate(kind))
}

// deliver calls onEvent if the event is new, and advances the position.
func (l *eventReader) deliver(block sseEvent, cluster api.ClusterID) error {
	if block.id == "" {
		return nil // a comment, sent to keep the connection open
	}
	id, err := api.ParseEventID(block.id)
	if err != nil {
		return err
	}
	event := api.Event{ID: id, Kind: api.EventKind(block.event), Cluster: cluster}
	switch {
	case event.Kind == api.EventReset:
		err = json.Unmarshal([]byte(block.data), &event)
	case event.Kind == api.EventChange && l.at.Precedes(id):
		err = json.Unmarshal([]byte(block.data), &event.Change)
	case l.at == api.EventID{}: // the position at which the stream begins
		event.Kind = ""
	default:
		return nil // delivered before, or of a kind that only later versions know
	}
	if err != nil {
		return fmt.Errorf("cannot decode event %s: %w", id, err)
	}
	l.at = id
	if event.Kind != "" {
		l.onEvent(event)
	}
	return nil
}

// sseEvent is a server-sent event (WHATWG HTML, section 9.2).
type sseEvent struct{ id, event, data string }

func (b *sseEvent) add(line string) {
	name, value, _ := strings.Cut(line, ":")
	value = strings.TrimPrefix(value, " ")
	switch name {
	case "id":
		b.id = value
	case "event":
		b.event = value
	case "data":
		b.data += value
	}
}
