package webhooks

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/testkit/fakelog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var testKey = []byte("0123456789abcdef")

// fakeLog is a Log whose state the test changes. It counts how often progress was recorded.
type fakeLog struct {
	*fakelog.Log
	recorded atomic.Int64
}

func newFakeLog(t *testing.T, level int) *fakeLog {
	founding := fakelog.Founding()
	founding.Level = level
	p := &fakeLog{Log: fakelog.New(t, founding)}
	p.Apply(ringstate.Register{Registration: api.Registration{ID: "n1", Address: "127.0.0.1:1"}.WithDefaults()})
	return p
}

func (p *fakeLog) Delivered(_ context.Context, progress fsm.WebhookProgress) error {
	p.Apply(progress)
	p.recorded.Add(1)
	return nil
}

// addChanges adds a number of changes to the history.
func (p *fakeLog) addChanges(count int) {
	for range count {
		draining := p.State().Nodes.Get("n1").Draining
		p.Apply(ringstate.Drain{Node: "n1", On: !draining})
	}
}

// holdPending holds all pending changes, so that the history may drop them.
func (p *fakeLog) holdPending() {
	var waiting []api.ChangeID
	for _, change := range p.State().History().Pending() {
		waiting = append(waiting, change.ID)
	}
	p.Apply(ringstate.Hold{Changes: waiting})
}

// receivers is an http.RoundTripper with a receiver for each host.
type receivers struct {
	mu      sync.Mutex
	respond func(host string) (int, error) // 0 and nil: never
	taken   map[string][]api.Event
	tried   map[string]int
	badSig  int
}

func (r *receivers) RoundTrip(request *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	r.tried[request.URL.Host]++
	status, err := r.respond(request.URL.Host)
	if !verified(testKey, request.Header.Get(api.HeaderSignature), body) {
		r.badSig++
	}
	r.mu.Unlock()
	if status == 0 && err == nil {
		<-request.Context().Done()
		return nil, request.Context().Err()
	}
	if err != nil {
		return nil, err
	}
	var event api.Event
	if err := json.Unmarshal(body, &event); err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if status/100 == 2 {
		r.taken[request.URL.Host] = append(r.taken[request.URL.Host], event)
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader("thanks"))}, nil
}

func (r *receivers) changes(host string) (ids []api.ChangeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, event := range r.taken[host] {
		ids = append(ids, event.Change.ID)
	}
	return ids
}

func acceptAll(string) (int, error) { return http.StatusNoContent, nil }

// leadership runs webhooks as a leader does.
type leadership struct {
	t     *testing.T
	log   *fakeLog
	to    *receivers
	hooks *Webhooks
	notes *bytes.Buffer
	stop  func()
}

func newLeadership(t *testing.T, log *fakeLog, urls ...string) *leadership {
	d := &leadership{t: t, log: log, to: &receivers{respond: acceptAll, taken: map[string][]api.Event{}, tried: map[string]int{}}, notes: &bytes.Buffer{}}
	hooks, err := newWebhooks(Config{URLs: urls, Key: testKey, Log: log, Logger: slog.New(slog.NewTextHandler(d.notes, nil))}, d.to)
	if err != nil {
		t.Fatal(err)
	}
	d.hooks = hooks
	return d
}

func (d *leadership) lead() {
	ctx, cancel := context.WithCancel(d.t.Context())
	done := make(chan struct{})
	d.hooks.Resume()
	go func() { defer close(done); d.hooks.Run(ctx) }()
	d.stop = func() { cancel(); <-done }
}

// want checks which changes a receiver has accepted.
func (d *leadership) want(host string, first, last int) {
	d.t.Helper()
	var want []api.ChangeID
	for id := first; id <= last; id++ {
		want = append(want, api.ChangeID(id))
	}
	if got := d.to.changes(host); !slices.Equal(got, want) {
		d.t.Fatalf("%s accepted %v, want %d to %d", host, got, first, last)
	}
}

func TestNewWebhookStartsWithTheNextEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newLeadership(t, newFakeLog(t, 2), "http://a.example/x")
		d.lead()
		synctest.Wait()
		d.want("a.example", 1, 0)
		d.log.addChanges(5) // changes 3 to 7
		synctest.Wait()
		if got := d.to.changes("a.example"); len(got) == 0 || got[len(got)-1] != 7 || !slices.IsSorted(got) {
			t.Fatalf("accepted %v", got)
		}
		event := d.to.taken["a.example"][0]
		if event.Kind != api.EventChange || event.ID.Index == 0 || event.Cluster != d.log.State().Cluster || event.Change.Actor != "ann" || event.Change.Want != nil {
			t.Errorf("posted %+v", event)
		}
		if d.to.badSig > 0 {
			t.Errorf("%d deliveries were signed wrongly", d.to.badSig)
		}
		// Without events nothing is written to the log.
		pass(3 * recordInterval)
		before := d.log.recorded.Load()
		pass(time.Hour)
		if d.log.recorded.Load() != before || before > 3 {
			t.Errorf("%d writes, %d of them without events", d.log.recorded.Load(), d.log.recorded.Load()-before)
		}
		d.stop()
	})
}

func TestFailedEventsAreRepeatedInOrder(t *testing.T) {
	f := func(name string, refuse func() (int, error)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			d := newLeadership(t, newFakeLog(t, 2), "http://a.example/secret-path", "http://b.example/")
			down := true
			d.to.respond = func(host string) (int, error) {
				if host == "a.example" && down {
					return refuse()
				}
				return acceptAll(host)
			}
			d.lead()
			synctest.Wait()
			for range 4 { // changes 3 to 6
				d.log.addChanges(1)
				synctest.Wait()
			}
			d.want("b.example", 3, 6) // does not wait for a.example
			pass(AlarmAfter + time.Minute)
			if tried := d.to.tried["a.example"]; tried < 6 || tried > 60 {
				t.Errorf("%s: tried %d times in %v", name, tried, AlarmAfter)
			}
			warnings := d.hooks.Alarms(time.Now())
			if len(warnings) != 1 || !strings.Contains(warnings[0], "a.example#") {
				t.Errorf("%s: warnings %q", name, warnings)
			}
			d.to.mu.Lock()
			down = false
			d.to.mu.Unlock()
			pass(retryDelayMax + attemptTimeout)
			d.want("a.example", 3, 6)
			if warnings := d.hooks.Alarms(time.Now()); warnings != nil {
				t.Errorf("%s: warnings %q after all events were accepted", name, warnings)
			}
			if notes := d.notes.String(); strings.Contains(notes, "secret-path") || strings.Count(notes, "did not accept") != 1 {
				t.Errorf("%s: logged\n%s", name, notes)
			}
			d.stop()
		})
	}
	f("refusing", func() (int, error) { return http.StatusInternalServerError, nil })
	f("redirecting", func() (int, error) { return http.StatusFound, nil })
	f("down", func() (int, error) { return 0, errors.New("connection refused") })
	f("hanging", func() (int, error) { return 0, nil })
}

func TestNextLeaderContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newFakeLog(t, 2)
		first := newLeadership(t, log, "http://a.example/")
		first.lead()
		synctest.Wait()
		for range 3 {
			log.addChanges(1) // changes 3 to 5
			synctest.Wait()
		}
		pass(recordInterval)
		first.to.mu.Lock()
		first.to.respond = func(string) (int, error) { return http.StatusServiceUnavailable, nil }
		first.to.mu.Unlock()
		log.addChanges(1) // change 6
		synctest.Wait()
		first.stop()
		first.want("a.example", 3, 5)
		log.addChanges(1) // change 7, while there is no leader
		second := newLeadership(t, log, "http://a.example/")
		second.lead()
		synctest.Wait()
		second.want("a.example", 6, 7)
		second.stop()
	})
}

func TestEventsMissingInTheHistoryAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newLeadership(t, newFakeLog(t, 2), "http://a.example/")
		d.to.respond = func(string) (int, error) { return http.StatusServiceUnavailable, nil }
		d.lead()
		synctest.Wait()
		d.log.addChanges(1010)
		d.log.holdPending() // the history keeps pending changes
		d.log.addChanges(1)
		pass(10 * time.Minute)
		d.to.mu.Lock()
		d.to.respond = acceptAll
		d.to.mu.Unlock()
		pass(2 * retryDelayMax)
		newest := int(d.log.State().History().NewestChange())
		d.want("a.example", newest-999, newest)
		if count := strings.Count(d.notes.String(), "they are skipped"); count != 1 {
			t.Errorf("logged %d times that events are skipped", count)
		}
		d.stop()
	})
}

func TestTargets(t *testing.T) {
	f := func(ok bool, urls ...string) {
		t.Helper()
		err := ValidateURLs(urls)
		if (err == nil) != ok {
			t.Errorf("%q: %v", urls, err)
		}
		if err != nil && strings.Contains(err.Error(), "hidden") {
			t.Errorf("the refusal repeats the URL: %v", err)
		}
	}
	f(true)
	f(true, "http://127.0.0.1:9/x?y=z", "https://hooks.example.com/a/b")
	f(false, "ftp://hidden.example/")
	f(false, "hidden.example/x")
	f(false, "http:///hidden")
	f(false, "http://ann:hidden@a.example/")
	f(false, "http://a.example/hidden", "http://a.example/hidden")
	f(false, "http://a.example/"+strings.Repeat("hidden", 400))
	f(false, "http://hidden\x7f/")
	var nine []string
	for i := range TargetsMax + 1 {
		nine = append(nine, fmt.Sprintf("http://a.example/%d", i))
	}
	f(false, nine...)
}

func TestRetryDelay(t *testing.T) {
	for failures := 1; failures < 200; failures++ {
		span := min(retryDelayMax, retryDelayStart<<min(failures-1, 20))
		for _, random := range []float64{0, 0.5, 0.999} {
			if got := retryDelay(failures, random); got < span/2 || got >= span {
				t.Errorf("failure %d: %v is not between %v and %v", failures, got, span/2, span)
			}
		}
	}
}

// pass advances the time, and waits until everything that is due has happened.
func pass(duration time.Duration) {
	time.Sleep(duration)
	synctest.Wait()
}
