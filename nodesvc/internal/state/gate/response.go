package gate

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/direct/public"
)

const (
	// delayedBodyMax is how many bytes of a body are delayed before the keepers settle, and the client gets them.
	delayedBodyMax = 256 << 10
	// delayedInterimsMax is how many interim responses wait for the final one. Further ones are dropped.
	delayedInterimsMax = 8
)

// responseState says how far a response is.
type responseState uint8

const (
	awaited  responseState = iota // the service has not sent the final header
	delayed                       // it has, and the client has not got it
	released                      // the client has the header
	broken                        // the service has not responded; the response is an error of the sidecar
	switched                      // the connection has left HTTP, see Switch
)

// Response is the delayed writer: an http.ResponseWriter that passes nothing on before the keepers have settled. A response that is
// longer than delayedBodyMax, or that the service streams, is released piece by piece.
type Response struct {
	passage *passage
	client  http.ResponseWriter

	state    responseState
	status   int
	header   http.Header // until it is released
	interims []interim   // that wait for the final response
	body     []byte      // delayed
	err      error       // why nothing more is released
	cause    error       // of Break
}

// interim is a response such as 103 (Early Hints).
type interim struct {
	status int
	header http.Header
}

// Header implements http.ResponseWriter.
func (r *Response) Header() http.Header {
	if r.state == released || r.state == switched {
		return r.client.Header()
	}
	return r.header
}

// Target returns Request.Target.
func (r *Response) Target() upstream.Target { return r.passage.Target }

// Break says that the service has not responded. What is written afterwards is the sidecar's own error, for this cause.
func (r *Response) Break(cause error) { r.state, r.cause = broken, cause }

// WriteHeader implements http.ResponseWriter.
func (r *Response) WriteHeader(status int) {
	switch {
	case r.state == switched:
		r.client.WriteHeader(status)
	case r.status != 0:
	case status < http.StatusOK:
		r.writeInterim(status)
	case r.state == broken:
		r.status = status
	default:
		r.state, r.status = delayed, status
		own := r.passage.head(status, r.header)
		if own == 0 {
			return
		}
		if length, err := strconv.Atoi(r.header.Get("Content-Length")); err == nil {
			r.header.Set("Content-Length", strconv.Itoa(length-own))
		}
	}
}

// writeInterim settles, and passes an interim response on. If a keeper cannot settle yet, the response waits for the final one. Only
// 100 (Continue) cannot wait, because the client waits for it: it loses its fields instead.
func (r *Response) writeInterim(status int) {
	switch waits := r.passage.gate.options.StateInResponse; {
	case waits && status == http.StatusContinue:
		r.sendInterim(interim{status: status})
	case waits && len(r.interims) < delayedInterimsMax:
		r.interims = append(r.interims, interim{status, r.header.Clone()})
	case !waits && r.settle() == nil:
		r.sendInterim(interim{status, r.header})
	}
	if r.err == nil {
		r.passage.silence.begin()
	}
}

func (r *Response) sendInterim(response interim) {
	header := r.client.Header()
	final := maps.Clone(header)
	clear(header)
	maps.Copy(header, response.header)
	r.client.WriteHeader(response.status)
	clear(header)
	maps.Copy(header, final)
}

// Write implements http.ResponseWriter.
func (r *Response) Write(data []byte) (int, error) {
	if r.state == switched {
		return r.client.Write(data)
	}
	r.WriteHeader(http.StatusOK)
	if r.err != nil && r.state != broken {
		return 0, r.err
	}
	r.body = append(r.body, r.passage.take(data)...)
	r.passage.silence.begin()
	if len(r.body) < delayedBodyMax {
		return len(data), nil
	}
	return len(data), r.release(false)
}

// FlushError releases what the service has sent, as soon as that is possible. http.ResponseController calls it.
func (r *Response) FlushError() error {
	if r.state == broken || r.state == switched {
		return nil
	}
	if r.WriteHeader(http.StatusOK); r.passage.missing() > 0 {
		return nil
	}
	return r.release(true)
}

// Flush implements http.Flusher.
func (r *Response) Flush() { _ = r.FlushError() }

// Unwrap lets http.ResponseController reach the connection.
func (r *Response) Unwrap() http.ResponseWriter { return r.client }

// settle has the keepers settle, unless the response is refused already. From its call on, the service does not count as silent.
func (r *Response) settle() error {
	interruption := r.passage.silence.end()
	if r.err != nil {
		return r.err
	}
	r.err = cmp.Or(interruption, r.passage.settle())
	return r.err
}

// release sends a part of a response that continues.
func (r *Response) release(flush bool) error {
	if err := r.settle(); err != nil {
		return err
	}
	if r.state == delayed {
		r.passage.continues(r.header)
	}
	defer r.passage.silence.begin()
	if err := r.send(); err != nil || !flush {
		return err
	}
	return http.NewResponseController(r.client).Flush()
}

// begin passes on the header, unless the client has it, and counts what is delayed. The keepers have settled.
func (r *Response) begin() {
	requests := 0
	if r.state != released {
		isOwn := r.state == broken
		for _, response := range r.interims {
			r.sendInterim(response)
		}
		maps.Copy(r.client.Header(), r.header)
		r.state = released
		r.client.WriteHeader(r.status)
		if requests = 1; r.passage.Meter != nil && (isOwn || public.IsRedirected(r.client)) {
			r.passage.Meter = nil
		}
	}
	r.passage.count(requests, len(r.body))
}

// send passes on what was delayed. The keepers have settled.
func (r *Response) send() error {
	if r.begin(); len(r.body) == 0 {
		return nil
	}
	_, err := r.client.Write(r.body)
	r.body = r.body[:0]
	return err
}

// finish settles for the last time: the end of a response and its trailers say something, too. It sends the rest after the slot is
// released, so that a slow client does not keep the slot.
func (r *Response) finish(complete bool) error {
	p := r.passage
	if r.state == switched {
		return nil
	}
	if complete {
		r.WriteHeader(http.StatusOK)
	}
	switch err := r.settle(); {
	case (err == errInterrupted || err == errStopped) && r.state != released:
		p.outcome = Interrupted
		return err
	case err != nil:
		return err
	case !complete || p.missing() > 0:
		return errIncomplete
	case r.state == broken:
		r.interims = nil
	default:
		p.outcome = Responded
	}
	if p.Meter != nil { // it counts only until the visit has left
		r.begin()
		p.Meter = nil
	}
	p.leave()
	if err := r.send(); !errors.Is(err, nodesvc.ErrDirectTransfer) {
		return err
	}
	return nil
}
