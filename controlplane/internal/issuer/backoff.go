package issuer

import (
	"slices"
	"time"
)

// backoffs are the times after each failed order of a host. Let's Encrypt allows a host 5 failed validations in an hour, and pauses
// it if they go on at more than one a day.
var backoffs = []time.Duration{10 * time.Second, 2 * time.Minute, 10 * time.Minute, time.Hour, 3 * time.Hour, 6 * time.Hour, 24 * time.Hour}

func (v *visit) backOff(failed *failure, backoff time.Duration) {
	isHostsFault := failed.pause == 0 && !failed.isLimit && !failed.isDeactivated
	if !isHostsFault {
		v.pause(failed.pause)
		v.order.Attempts = max(v.host.Order.Attempts, min(v.order.Attempts, slices.Index(backoffs, time.Hour)))
		backoff = max(min(backoff, time.Hour), failed.retryAfter)
	}
	if failed.isLimit && failed.retryAfter > 0 { // other hosts wait for this time too
		backoff = max(failed.retryAfter, backoffs[0])
	}
	v.order.Retry, v.order.Doubtful = v.now().Add(backoff).UTC(), v.order.DNS != "" && isHostsFault
	v.order.Failure, v.order.Limited = shorten(failed.text), failed.isLimit || failed.retryAfter > 0
	if v.order.Placed.URL == "" { // otherwise the CA may still ask for the record
		v.order.Challenge = ""
	}
	v.logger.Warn("cannot get a certificate", "host", v.host.Host, "error", v.order.Failure, "retry", v.order.Retry)
}
