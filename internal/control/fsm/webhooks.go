package fsm

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
)

// Limits on what is stored of webhooks.
const (
	deliveriesMax  = 64
	webhookNameMax = 64 // bytes
)

// WebhookProgress records which events a webhook has received, so that the next leader continues from there.
type WebhookProgress struct {
	Webhook string `json:"webhook"` // digest of its URL
	Index   uint64 `json:"index"`   // it has received all events of log entries up to this one
}

// Delivery is how far a webhook has received the events.
type Delivery struct {
	Webhook string `json:"webhook"`
	Index   uint64 `json:"index"`
}

// apply never moves a webhook backwards. If there are too many webhooks, the one that lags furthest is dropped.
func (c WebhookProgress) apply(t *txn) *api.Problem {
	if c.Webhook == "" || len(c.Webhook) > webhookNameMax || c.Index > t.state.Index {
		return api.NewProblem(api.CodeInvalid, "a webhook has a name of 1 to %d bytes, and its index is not beyond the log's", webhookNameMax)
	}
	var next []Delivery
	for _, known := range t.state.deliveries {
		if known.Webhook != c.Webhook {
			next = append(next, known)
		} else if known.Index >= c.Index {
			return nil
		}
	}
	next = append(next, Delivery(c))
	if len(next) > deliveriesMax {
		last := slices.MinFunc(next, func(a, b Delivery) int { return cmp.Compare(a.Index, b.Index) })
		next = slices.DeleteFunc(next, func(known Delivery) bool { return known == last })
	}
	t.state.deliveries = next
	return nil
}

// Delivery returns the log index up to which a webhook has received events, and false if it never received any.
func (s *State) Delivery(webhook string) (uint64, bool) {
	for _, known := range s.deliveries {
		if known.Webhook == webhook {
			return known.Index, true
		}
	}
	return 0, false
}

// Deliveries returns the progress of all webhooks.
func (s *State) Deliveries() []Delivery { return s.deliveries }
