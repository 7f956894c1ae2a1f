package gate

import (
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

var errUploadCut = api.NewProblem(api.CodeOutcomeUnknown, "the key's program had to stop before the whole body had arrived")

// upload is the body of a request to a service that may have to stop. Other keys of its slot may wait for that.
type upload struct {
	io.ReadCloser
	pace       func(part []byte) error
	refusal    error // of pace
	left       int64 // bytes; negative: that is not known
	hasArrived atomic.Bool
	uncounted  atomic.Int64 // bytes
}

// Read implements io.Reader.
func (u *upload) Read(to []byte) (int, error) {
	if u.refusal != nil {
		return 0, u.refusal
	}
	n, err := u.ReadCloser.Read(to)
	if u.left -= int64(n); u.left == 0 || err != nil {
		u.hasArrived.Store(true)
	}
	u.uncounted.Add(int64(n))
	u.refusal = u.pace(to[:n])
	if u.refusal != nil {
		return 0, u.refusal
	}
	return n, err
}

// watchUpload has a request end lastBytesTime after Ending, unless its body has arrived by then. The caller stops the timer.
func (p *passage) watchUpload(r *http.Request) *time.Timer {
	body := &upload{ReadCloser: r.Body, pace: p.Pace, left: r.ContentLength}
	r.Body, p.upload = body, body
	return time.AfterFunc(pollWatchDelay, func() {
		p.after(p.Ending, nil, func() {
			p.afterLastBytes(func() {
				if !body.hasArrived.Load() {
					p.silence.abort(errUploadCut)
					_ = http.NewResponseController(p.response.client).SetReadDeadline(time.Now()) // without one, the client has to send on
					p.cancel()
				}
			})
		})
	})
}
