package issuer

import (
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

const (
	// awayPause and limitPause are how long all hosts wait after the CA has failed, or has limited the rate. A limit may be for one
	// domain only, so the others do not wait for its end. Let's Encrypt grants an account one order every 36 s.
	awayPause  = 10 * time.Second
	limitPause = 36 * time.Second
	// retryAfterMax is the longest period of Let's Encrypt's limits.
	retryAfterMax = 7 * 24 * time.Hour
	responseMax   = 1 << 20 // bytes
)

// failure is why an order has failed.
type failure struct {
	text       string
	pause      time.Duration // for all hosts; 0: the failure concerns only this one
	retryAfter time.Duration // as the CA says
}

// politeTransport sends the requests of one order, one at a time. It notes when the CA is busy, which the library does not pass on.
type politeTransport struct {
	next       http.RoundTripper
	status     int // of the last response
	retryAfter time.Duration
}

func (t *politeTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if t.retryAfter > 0 {
		return nil, errors.New("the CA has asked for a pause")
	}
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if t.status = response.StatusCode; t.status >= http.StatusTooManyRequests {
		t.retryAfter = parseRetryAfter(response.Header.Get("Retry-After"))
	}
	response.Body = http.MaxBytesReader(nil, response.Body, responseMax)
	return response, nil
}

func parseRetryAfter(text string) time.Duration {
	if at, err := http.ParseTime(text); err == nil {
		return min(time.Until(at), retryAfterMax)
	}
	seconds, _ := strconv.ParseUint(text, 10, 32)
	return min(time.Duration(seconds)*time.Second, retryAfterMax)
}

// explain puts the error of an order into plain words.
func (t *politeTransport) explain(err error) *failure {
	detail := err.Error()
	refusal, isRefused := errors.AsType[acme.Problem](err)
	unsent, isUnsent := errors.AsType[*url.Error](err)
	if isRefused && refusal.Detail != "" {
		detail = refusal.Detail
	}
	switch {
	case t.status == http.StatusTooManyRequests || refusal.Type == acme.ProblemTypeRateLimited:
		return &failure{"the CA limits the rate: " + detail, limitPause, t.retryAfter}
	case t.status >= http.StatusInternalServerError:
		return &failure{"the CA is out of order: it responds with " + strconv.Itoa(t.status), min(max(awayPause, t.retryAfter), time.Hour), t.retryAfter}
	case isUnsent:
		return &failure{text: "cannot reach the CA: " + unsent.Error(), pause: awayPause}
	case isRefused:
		return &failure{text: "the CA refuses: " + detail}
	default:
		return &failure{text: detail}
	}
}
