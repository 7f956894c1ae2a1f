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
	// awayPause is how long all hosts wait after the CA has failed.
	awayPause = 10 * time.Second
	// retryAfterMax is the longest period of Let's Encrypt's limits.
	retryAfterMax = 7 * 24 * time.Hour
	responseMax   = 1 << 20 // bytes
)

// failure is why an order has failed.
type failure struct {
	text          string
	pause         time.Duration // for all hosts; 0: the failure concerns only this one
	retryAfter    time.Duration // as the CA says
	isLimit       bool          // see limits.go
	isDeactivated bool          // the account
}

// politeTransport sends the requests of one order, one at a time. It notes when the CA is busy, which the library does not pass on.
type politeTransport struct {
	next       http.RoundTripper
	status     int // of the last response
	retryAfter time.Duration
	pollAfter  time.Duration // Retry-After of the last response, whatever its status
}

func (t *politeTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if t.retryAfter > 0 {
		return nil, errors.New("the CA has asked for a pause")
	}
	t.status = 0
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if t.status, t.pollAfter = response.StatusCode, parseRetryAfter(response.Header.Get("Retry-After")); t.status >= http.StatusTooManyRequests {
		t.retryAfter = t.pollAfter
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

// hasRefused reports whether the CA has rejected the last request for good.
func (t *politeTransport) hasRefused(err error) bool {
	refusal, _ := errors.AsType[acme.Problem](err)
	isPassing := t.status == http.StatusTooManyRequests || t.status == http.StatusRequestTimeout ||
		refusal.Type == acme.ProblemTypeRateLimited || refusal.Type == acme.ProblemTypeBadNonce
	return err != nil && t.status/100 == 4 && !isPassing
}

// explain puts the error of an order into plain words.
func (t *politeTransport) explain(err error) *failure {
	detail := err.Error()
	refusal, isRefused := errors.AsType[acme.Problem](err)
	unsent, isUnsent := errors.AsType[*url.Error](err)
	if isRefused && refusal.Detail != "" {
		detail = refusal.Detail
	}
	if refusal.Type == acme.ProblemTypeUserActionRequired { // RFC 8555, section 7.3.3
		detail = "visit " + refusal.Instance + ": " + detail
	}
	switch {
	case errors.Is(err, errDeactivated):
		return &failure{text: detail, isDeactivated: true}
	case t.status >= http.StatusInternalServerError:
		text := outOfOrderText + "it responds with " + strconv.Itoa(t.status)
		return &failure{text: text, pause: min(max(awayPause, t.retryAfter), time.Hour), retryAfter: t.retryAfter}
	case t.status == http.StatusTooManyRequests || refusal.Type == acme.ProblemTypeRateLimited:
		return &failure{text: limitText + detail, retryAfter: t.retryAfter, isLimit: true}
	case isUnsent:
		return &failure{text: unreachableText + unsent.Error(), pause: awayPause}
	case isRefused:
		return &failure{text: "the CA refuses: " + detail}
	default:
		return &failure{text: detail}
	}
}
