package guard

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/internal/site"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/health"
	"github.com/stead-io/stead/nodesvc/internal/keys/jobrunner"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// AlarmSender makes requests of the alarms that are due, and passes them to the service.
type AlarmSender struct {
	Slots        *nodeslots.Slots
	Site         *site.Site
	Health       *health.Service
	Restrictions *limits.Restrictions
	Responder    *Responder
	Stats        *Counters
	Logger       *slog.Logger

	handler  atomic.Pointer[http.Handler] // nil before the first call of Handle or HandleByDefault
	isQueued atomic.Bool                  // see Queue
}

// NewRunner returns a runner that sends the alarms of the slots.
func (s *AlarmSender) NewRunner(opened *nodeslots.Opened) *alarms.Runner {
	return alarms.NewRunner(alarms.RunnerConfig{
		Store: opened.Alarms.Store, Engine: opened.Engine, IsQueued: s.isQueued.Load, Logger: s.Logger,
		IsSuspended: func(key []byte) bool { return s.Restrictions.CheckSuspended(key) != nil },
		Send: func(ctx context.Context, slot api.Slot, key []byte, alarm api.Alarm, attempt int) error {
			return s.send(ctx, opened.Engine, slot, key, alarm, attempt)
		},
	})
}

// send passes the request of an alarm to the service. The caller has confirmed that this node serves the slot, and holds it.
func (s *AlarmSender) send(ctx context.Context, slots nodeslots.Engine, slot api.Slot, key []byte, alarm api.Alarm, attempt int) error {
	own := http.Header{api.HeaderAlarm: {url.PathEscape(alarm.Name)}, api.HeaderAlarmAttempt: {strconv.Itoa(attempt)}}
	w, c, err := s.deliver(ctx, slot, key, alarm, own)
	if err != nil || w.status/100 == 2 {
		return err
	}
	problem := w.problem()
	if c.isOwnRefusal(problem, slots) {
		return alarms.ErrNotSent
	}
	return fmt.Errorf("status %d: %s", w.status, cmp.Or(problem.Detail, problem.Title))
}

// deliver passes a request with the node's own headers to the service, and returns its response.
func (s *AlarmSender) deliver(ctx context.Context, slot api.Slot, key []byte, alarm api.Alarm, own http.Header) (w *alarmResponse, c *Request, err error) {
	handler, view := s.handler.Load(), s.Slots.View()
	if handler == nil || view == nil || s.Health.FailureReason(time.Now()) != "" {
		return nil, nil, alarms.ErrNotSent
	}
	r, err := alarmRequest(ctx, alarm)
	if err != nil {
		return nil, nil, err
	}
	s.Site.Complete(r, view.Settings, key)
	r.Header.Set(api.HeaderKey, api.EncodeKey(key))
	r.Header.Set(api.HeaderSlot, strconv.Itoa(int(slot)))
	maps.Copy(r.Header, own)
	w = &alarmResponse{header: make(http.Header)}
	defer func() {
		if cause := recover(); cause != nil {
			if cause != http.ErrAbortHandler {
				s.Logger.Error("the handler of an alarm has panicked", "name", api.Truncate(alarm.Name), "cause", cause)
			}
			err = errors.New("the service broke off its response")
		}
	}()
	route := Route{Key: key, Hash: view.Hash(key), Slot: slot, Epoch: s.Slots.Status(slot).Epoch}
	s.Stats.Served.Add(1)
	c = s.Responder.newContext(r, route, nil)
	c.IsJob, c.writer = own[api.HeaderJob] != nil, epochWriter{ResponseWriter: w, request: c, context: ctx}
	if c.id = fmt.Sprintf("alarm:%.200s:%s", own.Get(api.HeaderAlarm), random.Hex(4)); c.IsJob {
		c.id = "job:" + own.Get(api.HeaderJob)
	}
	c.serve(*handler, c.writer.forHandler(), r)
	w.WriteHeader(http.StatusOK) // if the handler has written nothing
	return w, c, nil
}

// isOwnRefusal reports whether a problem says that this node could not carry out an alarm: the service has not got it, or what it did was
// undone. A service may also pass on the problem of a request for another key. Then it has got the alarm, and has failed.
func (c *Request) isOwnRefusal(problem api.Problem, slots nodeslots.Engine) bool {
	if !c.refused.Load() || !problem.Retryable() {
		return false
	}
	switch problem.Code {
	case api.CodeServiceUnhealthy, api.CodeWriteUndone, api.CodeNotConfirmed, api.CodeKeySuspended: // the state of the slot does not show these
		return true
	default:
		return c.misdirected.Load() != nil || !slots.MaySendAlarms(c.Route.Slot)
	}
}

// alarmRequest returns the request of an alarm.
func alarmRequest(ctx context.Context, alarm api.Alarm) (*http.Request, error) {
	target, err := url.ParseRequestURI(alarm.Path)
	if err != nil {
		return nil, err
	}
	body := alarm.Content()
	r := (&http.Request{
		Method: alarm.Method, URL: target, RequestURI: alarm.Path, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: make(http.Header), Body: http.NoBody, ContentLength: int64(len(body)), RemoteAddr: "127.0.0.1:0",
	}).WithContext(ctx)
	if len(body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	for name, value := range alarm.Headers {
		if name == "Host" {
			r.Host = value
		} else if api.IsAlarmHeader(name) { // earlier versions have stored others
			r.Header.Set(name, value)
		}
	}
	return r, nil
}

// alarmBodyKept is how many bytes of a response may be in the error of a failed attempt.
const alarmBodyKept = 1 << 10

// alarmResponse is an http.ResponseWriter that keeps what is needed of the response to an alarm.
type alarmResponse struct {
	header http.Header
	status int
	body   []byte
}

// Header implements http.ResponseWriter.
func (w *alarmResponse) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *alarmResponse) WriteHeader(status int) {
	if w.status == 0 && status >= http.StatusOK {
		w.status = status
	}
}

// Write implements http.ResponseWriter.
func (w *alarmResponse) Write(data []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.body = append(w.body, data[:min(len(data), alarmBodyKept-len(w.body))]...)
	return len(data), nil
}

// Flush implements http.Flusher.
func (w *alarmResponse) Flush() {}

// problem returns the body as a problem (RFC 9457). If it is none, its first line is the detail.
func (w *alarmResponse) problem() (problem api.Problem) {
	if json.Unmarshal(w.body, &problem) != nil || problem.Detail == "" && problem.Title == "" {
		problem.Detail, _, _ = strings.Cut(strings.TrimSpace(string(w.body)), "\n")
	}
	return problem
}

// Handle sets the handler that gets the requests of alarms and jobs, see nodesvc.Node.HandleAlarms.
func (s *AlarmSender) Handle(handler http.Handler) { s.handler.Store(&handler) }

// HandleByDefault is Handle unless there is a handler already.
func (s *AlarmSender) HandleByDefault(handler http.Handler) { s.handler.CompareAndSwap(nil, &handler) }

// Queue says that the handler makes the requests of alarms wait before the service acts on them, for example for other requests of
// their key. When the wait is over, the handler must call [BeginAlarm]. Call Queue before Handle and
// HandleByDefault.
func (s *AlarmSender) Queue() { s.isQueued.Store(true) }

// BeginAlarm says that the service gets a request now, see [AlarmSender.Queue]. It returns an error if that is the request of an alarm
// which was deleted, replaced or paused while it waited, or that of a job whose key was deleted: the handler must then only pass the error to
// [WriteError]. It may be called again.
func BeginAlarm(r *http.Request) error {
	if err := jobrunner.Begin(r.Context()); err != nil {
		return err
	}
	return alarms.Begin(r.Context())
}

// CompleteRequest makes a request of the node's own, such as a health check, look like one from a proxy: it adds what the request lacks of
// Host and X-Forwarded-For, -Proto and -Host. The key may be nil.
func (s *AlarmSender) CompleteRequest(r *http.Request, key []byte) {
	var settings api.Settings
	if view := s.Slots.View(); view != nil {
		settings = view.Settings
	}
	s.Site.Complete(r, settings, key)
}
