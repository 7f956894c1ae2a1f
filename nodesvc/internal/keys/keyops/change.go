package keyops

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

const (
	// RequestSizeMax limits the request for a change, in bytes.
	RequestSizeMax = 64 << 10
	// changeEndTimeout is how long a change waits for the outcome of its records after its caller has gone.
	changeEndTimeout = 5 * time.Second
)

// ReadRequest decodes a request, and returns the service if the node can write the records of a change.
func (o *Operations) ReadRequest(w http.ResponseWriter, r *http.Request, request any) (*Slots, Service, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, RequestSizeMax))
	if err == nil {
		err = json.Unmarshal(body, request)
	}
	if err != nil {
		return nil, nil, api.NewProblem(api.CodeInvalid, "the body is not a request in JSON: %v", err)
	}
	opened, service, problem := o.Open()
	if problem != nil {
		return nil, nil, problem
	}
	if !o.Node.IsRegistered() {
		return nil, nil, endpoint.NotRegistered()
	}
	return opened, service, nil
}

// CheckImage calls Config.CheckCopy, if there is one.
func (o *Operations) CheckImage(image *Spool, key []byte, report *Report) error {
	if o.CheckCopy == nil {
		return nil
	}
	report.Begin("checking", image.Size())
	if err := o.CheckCopy(io.TeeReader(image.Reader(), report), key); err != nil {
		return errors.Join(err, ErrFinal)
	}
	return nil
}

// Around calls change within Config.AroundKeyChange. The context lasting holds the slot, and held also ends when the slot is about to
// move. change calls mayApply before it appends a record that takes effect: any error from then on becomes outcome_unknown.
func (o *Operations) Around(ctx context.Context, key []byte, isDeletion bool, change func(held, lasting context.Context, mayApply func()) error) error {
	if o.Restrictions.IsReserved(key) && o.Restrictions.Rebuild() == nil {
		return releasecall.ErrReserved
	}
	mayHaveApplied := false
	run := func(held context.Context) error {
		lasting, cancel := context.WithCancel(context.WithoutCancel(held))
		defer cancel()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(changeEndTimeout, cancel) })()
		return change(held, lasting, func() { mayHaveApplied = true })
	}
	var err error
	if around := o.AroundKeyChange; around != nil {
		err = around(ctx, key, isDeletion, run)
	} else if refused := o.Node.HoldSlot(ctx, key, func(held context.Context) { err = run(held) }); refused != nil {
		return refused
	}
	if err != nil && mayHaveApplied && api.CodeOf(err) != api.CodeOutcomeUnknown {
		return api.NewProblem(api.CodeOutcomeUnknown, "the change was begun: %v", err)
	}
	return err
}

// Install appends the records of Keyed.Install, and calls mayApply if it has appended the last one.
func (o *Operations) Install(ctx context.Context, key []byte, records iter.Seq2[[]byte, error], mayApply func()) error {
	return o.Node.UpdateParts(ctx, key, func(yield func([]byte, error) bool) {
		for record, err := range records {
			if !yield(record, err) {
				return
			}
		}
		mayApply()
	})
}
