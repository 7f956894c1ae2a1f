//go:build chaos

package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/testkit/history"
)

const (
	alarmInterval = 200 * time.Millisecond // between two alarms
	alarmDueMin   = 100 * time.Millisecond // from when an alarm is scheduled
	alarmDueMax   = 8 * time.Second
	// changeBefore is how long before its time an alarm is replaced or deleted at the latest. A change that takes longer is not checked.
	changeBefore = 3 * time.Second
	// alarmPoll is how often a client looks whether an alarm was sent.
	alarmPoll = 500 * time.Millisecond
	// earlyCheck is how long before its time a client makes sure that an alarm was not sent.
	earlyCheck = 30 * time.Millisecond
	// alarmStream is the random stream of the client.
	alarmStream = 8
)

// alarmLoad schedules alarms, each for a key of its own. The request of an alarm stores a value under the key, which shows that the alarm
// was sent. If it is sent again, the value gets another ETag.
type alarmLoad struct {
	*experiment
	random *rand.Rand

	mu  sync.Mutex
	all []*alarm
}

// alarm is an alarm that a client has scheduled.
type alarm struct {
	key  string
	due  time.Time
	want string // the value that it stores; empty: it was deleted
	// known is false after a change with an unknown outcome: the alarm may come or not, but not before its time.
	known bool
	by    string // the node that has accepted it
	tag   string // of the value when it was first seen; empty: it was not
}

func newAlarmLoad(e *experiment) *alarmLoad {
	return &alarmLoad{experiment: e, random: rand.New(rand.NewPCG(e.config.Seed, alarmStream))}
}

// run schedules alarms until the context ends.
func (l *alarmLoad) run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	interval := alarmInterval
	if l.config.Service == ServicePerKey {
		interval *= 2 // each alarm starts a program several times, and leaves a directory that moves with its slot
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for n := 0; ctx.Err() == nil; n++ {
		in := alarmDueMin + time.Duration(l.random.Int64N(int64(alarmDueMax-alarmDueMin)))
		a := &alarm{key: fmt.Sprintf("alarm%d-%d", l.counts.snapshot().Resumed, n)}
		proxies := []string{l.load.proxies[l.random.IntN(2)], l.load.proxies[l.random.IntN(2)]}
		change := l.random.IntN(3)
		all.Go(func() { l.use(ctx, a, in, change, proxies) })
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// use schedules an alarm, replaces or deletes it if there is time, and watches when it is sent.
func (l *alarmLoad) use(ctx context.Context, a *alarm, in time.Duration, change int, proxies []string) {
	a.due = time.Now().Add(in)
	got := l.change(a, "first", proxies[0])
	if got.outcome != outcomeAnswered {
		return // without an acknowledgement there is nothing to check
	}
	a.known, a.by = true, got.node
	if time.Until(a.due) > changeBefore && change < 2 {
		a.want = []string{"", "second"}[change]
		got := l.change(a, a.want, proxies[1])
		a.known = got.outcome == outcomeAnswered && time.Now().Before(a.due)
		if got.outcome == outcomeRefused {
			a.known, a.want = true, "first"
		}
	} else {
		a.want = "first"
	}
	l.mu.Lock()
	l.all = append(l.all, a)
	l.mu.Unlock()
	_ = pace.Sleep(ctx, time.Until(a.due)-earlyCheck)
	for ctx.Err() == nil && a.tag == "" && time.Since(a.due) < alarmDueMax {
		l.look(ctx, a, proxies[0])
		_ = pace.Sleep(ctx, max(alarmPoll, time.Until(a.due)))
	}
}

// change schedules the alarm that stores a value, in place of the present one. Without a value it deletes the alarm.
func (l *alarmLoad) change(a *alarm, value, proxy string) reply {
	method, body := http.MethodDelete, []byte(nil)
	if value != "" {
		method = http.MethodPut
		body, _ = json.Marshal(api.Alarm{At: a.due, Method: http.MethodPut, Path: "/kv/" + a.key, Body: value}) // cannot fail
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, proxy+"/.stead/alarms/test", bytes.NewReader(body))
	if err != nil {
		return reply{outcome: outcomeInvalid, name: err.Error()}
	}
	request.Header.Set("X-Shard-Key", a.key)
	got := l.load.exchange(request, history.Put)
	if got.outcome == outcomeInvalid {
		l.load.reportInvalid(fmt.Sprintf("%s of the alarm of %s came back with %s", method, a.key, got.name))
	}
	l.counts.do(func(t *Tally) { t.Answers["alarm "+got.name]++ })
	return got
}

// look reads the value that the alarm stores, and reports whether the result is known.
func (l *alarmLoad) look(ctx context.Context, a *alarm, proxy string) (seen, known bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	got := l.load.send(ctx, history.Operation{Kind: history.Get, Key: a.key}, "", proxy)
	if got.outcome != outcomeAnswered || !got.response.Held {
		return false, got.outcome == outcomeAnswered
	}
	now, value := time.Now(), got.response.Value
	switch {
	case now.Before(a.due):
		l.load.reportInvalid(fmt.Sprintf("the alarm of %s was sent %v before its time", a.key, a.due.Sub(now)))
	case a.known && value != a.want:
		l.load.reportInvalid(fmt.Sprintf("the alarm of %s has stored %q, although it was replaced or deleted", a.key, value))
	}
	l.counts.do(func(t *Tally) {
		switch {
		case a.tag == "":
			t.Alarms++
			if a.by != got.node {
				t.AlarmsMoved++
			}
		case a.tag != got.response.Tag:
			t.AlarmsRepeated++
		}
	})
	a.tag = got.response.Tag
	return true, true
}

// check waits until every alarm that was acknowledged has been sent, and makes sure that no deleted one was.
func (l *alarmLoad) check(ctx context.Context) error {
	l.log.Printf("checking %d alarms", len(l.all))
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(workers)
	for i, a := range l.all {
		if i%1000 == 999 && ctx.Err() == nil {
			l.log.Printf("checking alarm %d", i+1)
		}
		if a.known {
			checks.Go(func() error { return l.checkOne(ctx, a) })
		}
	}
	return checks.Wait()
}

func (l *alarmLoad) checkOne(ctx context.Context, a *alarm) error {
	err := await(ctx, "the alarm of "+a.key, func(ctx context.Context) bool {
		seen, known := l.look(ctx, a, l.load.proxies[0])
		return seen || known && a.want == ""
	})
	if err != nil {
		return fmt.Errorf("%w: an alarm is lost: due at %v, accepted by %s: %w", ErrViolation, a.due.Format(time.TimeOnly), a.by, err)
	}
	select {
	case invalid := <-l.load.invalid:
		return fmt.Errorf("%w: %s", ErrViolation, invalid)
	default:
		return nil
	}
}
