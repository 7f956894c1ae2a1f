package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
)

// querySilenceMax is how long a member may send nothing, in addition to the time limit of a query. It may be waiting for a slot.
const querySilenceMax = 2 * time.Minute

var errSilent = errors.New("the member no longer responds")

// QueryKeys runs an SQL statement on the database of a key, or on that of each key, and calls each with the lines of the response. It
// returns nil after the last line. Keys and slots may have failed even then: their lines have an Error.
func (c *Client) QueryKeys(ctx context.Context, query api.KeyQuery, each func(api.QueryEvent) error) error {
	req := request{aim: "run the query", method: http.MethodPost, path: "/v1/keys/sql", body: query, accept: api.TypeLines}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body := &silenceReader{limit: query.TimeLimit() + querySilenceMax}
	body.timer = time.AfterFunc(body.limit, func() { cancel(errSilent) })
	defer body.timer.Stop()
	response, err := c.stream(ctx, req, nil)
	if err != nil {
		return wrap(req.aim, err)
	}
	defer response.Body.Close()
	body.from = response.Body
	for lines := json.NewDecoder(body); ; {
		var event api.QueryEvent
		if err := lines.Decode(&event); err != nil {
			return wrap(req.aim, fmt.Errorf("the response has ended early: %w", err))
		}
		if event.Error != nil && event.Key == "" && event.Slots == nil {
			return wrap(req.aim, event.Error)
		}
		if err := each(event); err != nil || event.Progress != nil && event.Progress.Done {
			return err
		}
	}
}

// silenceReader runs a timer during each read. The time between two reads is the caller's.
type silenceReader struct {
	from  io.Reader
	limit time.Duration
	timer *time.Timer
}

func (r *silenceReader) Read(p []byte) (int, error) {
	r.timer.Reset(r.limit)
	defer r.timer.Stop()
	return r.from.Read(p)
}
