package webhooks

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// attemptTimeout is how long one attempt may take, from dialling to the end of the response.
	// Limit (history): how long the receiver of a webhook has to respond.
	attemptTimeout = 10 * time.Second
	// recordInterval is how often the log records how far each webhook has got, if that has changed.
	recordInterval = time.Second
	// AlarmAfter is how long a receiver may refuse an event before the member has a warning.
	// Limit (history): how long a webhook may fail before `stead cluster` warns.
	AlarmAfter = 5 * time.Minute

	headerMax   = 16 << 10 // bytes of a response's headers
	idleTimeout = 90 * time.Second
)

// Log gives access to the replicated state.
type Log interface {
	// State is the current state. Changed returns a channel that is closed when there is a newer one.
	State() *fsm.State
	Changed() <-chan struct{}
	// Delivered records in the log how far a webhook has got.
	Delivered(ctx context.Context, progress fsm.WebhookProgress) error
}

// Config configures the webhooks. Key signs the requests.
type Config struct {
	URLs   []string
	Key    []byte
	Log    Log
	Logger *slog.Logger
	// Service returns the name that events have. It may be nil.
	Service func() string
}

// Webhooks are the webhooks of one service on a member. They send events while it leads.
type Webhooks struct {
	log    Log
	logger *slog.Logger
	http   *http.Client

	deliveries []*delivery
}

// New returns the webhooks. They send nothing before Run.
func New(config Config) (*Webhooks, error) {
	return newWebhooks(config, &http.Transport{
		MaxResponseHeaderBytes: headerMax, MaxIdleConnsPerHost: TargetsMax, IdleConnTimeout: idleTimeout,
		TLSHandshakeTimeout: attemptTimeout,
	})
}

func newWebhooks(config Config, via http.RoundTripper) (*Webhooks, error) {
	targets, err := parseTargets(config.URLs)
	if err != nil {
		return nil, fmt.Errorf("cannot set up webhooks: %w", err)
	}
	w := &Webhooks{
		log: config.Log, logger: config.Logger,
		http: &http.Client{
			Transport: via, Timeout: attemptTimeout,
			CheckRedirect: transport.NoRedirect,
		},
	}
	for _, target := range targets {
		w.deliveries = append(w.deliveries, &delivery{
			target: target, key: config.Key, log: config.Log, http: w.http, service: config.Service,
			logger: config.Logger.With("webhook", target.name()),
		})
	}
	return w, nil
}

// Resume continues where the previous leader stopped. A new webhook starts with the next event. Call Resume before Run, and before
// this member accepts commands as the leader.
func (w *Webhooks) Resume() {
	state := w.log.State()
	for _, delivery := range w.deliveries {
		delivery.resume(state)
	}
}

// Run sends events until ctx ends, which must be when this member no longer leads. No request is in progress when it returns.
func (w *Webhooks) Run(ctx context.Context) {
	if len(w.deliveries) == 0 {
		return
	}
	var running sync.WaitGroup
	for _, delivery := range w.deliveries {
		running.Go(func() { delivery.run(ctx) })
	}
	running.Go(func() { w.record(ctx) })
	running.Wait()
	for _, delivery := range w.deliveries {
		delivery.resetWaiting()
	}
	w.http.CloseIdleConnections()
}

// record records in the log how far each webhook has got: at once for a new webhook, so that the next leader knows where it started,
// and then every recordInterval if that has changed.
func (w *Webhooks) record(ctx context.Context) {
	tick := pace.NewTicker(recordInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		for _, delivery := range w.deliveries {
			progress := delivery.position()
			if known, recorded := w.log.State().Delivery(progress.Webhook); recorded && known >= progress.Index {
				continue
			}
			if err := w.log.Delivered(ctx, progress); err != nil {
				w.logger.Debug("cannot record a webhook's progress", "webhook", delivery.target.name(), "error", err)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// Alarms returns a warning for each receiver that has not accepted an event for AlarmAfter.
func (w *Webhooks) Alarms(now time.Time) []string {
	var warnings []string
	for _, delivery := range w.deliveries {
		if lag := delivery.lag(now); lag > AlarmAfter {
			warnings = append(warnings, fmt.Sprintf("webhook %s has not accepted any event for %v", delivery.target.name(), lag.Round(time.Second)))
		}
	}
	return warnings
}
