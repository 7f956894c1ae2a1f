package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

const (
	alarmKeys     = lanes / 2 // one in each slot
	namesPerKey   = 8
	dueMax        = 6 * time.Second        // from when an alarm is scheduled
	alarmThinkMax = 600 * time.Millisecond // between two changes of a key's alarms
	// alarmsGrace is how long alarms may take after the last fault. Those that have failed again and again wait for up to a minute.
	alarmsGrace = 3 * time.Minute
	// attemptGrace is how long an attempt may take to begin after the node has read the alarm, and confirmed that it is the primary.
	attemptGrace = time.Second
	// alarmTimeMax is how long the service takes at most to respond to an alarm. Requests do not wait that long for a handover.
	alarmTimeMax = 800 * time.Millisecond
)

// alarm is one that a client has scheduled.
type alarm struct {
	id          int
	slot        api.Slot
	key, name   string
	due         time.Time // by the client's clock
	acceptedBy  server    // the process that has acknowledged it
	owed        bool      // it was acknowledged, and not replaced or deleted since: the service must get it
	revoked     time.Time // when it was certain that it is replaced or deleted; zero: it may be sent
	began, done int       // how many attempts have begun, and have succeeded
}

// alarmHistory knows what clients have scheduled, and what the service gets.
type alarmHistory struct {
	checker *checker

	mu      sync.Mutex
	all     []*alarm          // by id
	sending map[string]*alarm // the attempts in progress, by process and key
}

func newAlarmHistory(checker *checker) *alarmHistory {
	return &alarmHistory{checker: checker, sending: make(map[string]*alarm)}
}

// useAlarms schedules, replaces and deletes alarms of a key. Only this client changes them, so it knows which ones there are. It leaves
// those alone that are due: the service must get them.
func (c *cluster) useAlarms(ctx context.Context, number int, random *rand.Rand) {
	slot, key := slotOf(2*number), fmt.Sprintf("a%d", number)
	present := make([]*alarm, namesPerKey)
	for n := 0; ctx.Err() == nil && c.checker.ok(); n++ {
		i := random.IntN(namesPerKey)
		if present[i] != nil && time.Now().After(present[i].due) {
			present[i] = nil
		}
		if random.IntN(5) == 0 {
			present[i] = c.deleteAlarm(slot, key, i, present[i], random)
		} else {
			present[i] = c.schedule(slot, key, i, present[i], time.Duration(random.Int64N(int64(dueMax))), random)
		}
		_ = pace.Sleep(ctx, time.Duration(random.Int64N(int64(alarmThinkMax))))
	}
}

// nameOf returns the name of an alarm. If there may be one that this client does not change, another name is used.
func (c *cluster) nameOf(i int, present *alarm) string {
	if present != nil {
		return present.name
	}
	return fmt.Sprintf("%d-%d", i, c.alarms.count())
}

func (h *alarmHistory) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.all)
}

// schedule schedules an alarm, due in some time, in place of the present one, and returns the one that is there then; nil: that is not known.
func (c *cluster) schedule(slot api.Slot, key string, i int, present *alarm, in time.Duration, random *rand.Rand) *alarm {
	a := c.alarms.add(&alarm{slot: slot, key: key, name: c.nameOf(i, present), due: time.Now().Add(in)})
	by, outcome := send(c, slot, random, func(ctx context.Context, p *process) (server, error) {
		request := api.Alarm{Name: a.name, In: in.Seconds(), Path: "/" + strconv.Itoa(a.id), Attempts: api.AlarmAttemptsMax}
		if problem := request.Normalize(p.wallClock()); problem != nil {
			return server{}, problem
		}
		return p.changeAlarms(ctx, slot, alarms.Put([]byte(key), request, p.wallClock()))
	})
	return c.alarms.changed(present, a, by, outcome)
}

// deleteAlarm deletes the present alarm of a name.
func (c *cluster) deleteAlarm(slot api.Slot, key string, i int, present *alarm, random *rand.Rand) *alarm {
	name := c.nameOf(i, present)
	by, outcome := send(c, slot, random, func(ctx context.Context, p *process) (server, error) {
		return p.changeAlarms(ctx, slot, alarms.Delete([]byte(key), name))
	})
	return c.alarms.changed(present, nil, by, outcome)
}

func (p *process) changeAlarms(ctx context.Context, slot api.Slot, record []byte) (server, error) {
	if p.engine.SlotStatus(slot).State == replication.NotServedHere {
		return server{}, p.notOwner(slot)
	}
	_, err := p.engine.UpdateAlarms(ctx, slot, record)
	if errors.Is(err, alarms.ErrAbsent) {
		err = nil // it was sent
	}
	return server{p.self, p.boot}, err
}

func (h *alarmHistory) add(a *alarm) *alarm {
	h.mu.Lock()
	defer h.mu.Unlock()
	a.id = len(h.all)
	h.all = append(h.all, a)
	return a
}

// changed records the outcome of a change from one alarm to another, or to none. It returns the one that is there now.
func (h *alarmHistory) changed(from, to *alarm, by server, is outcome) *alarm {
	h.mu.Lock()
	defer h.mu.Unlock()
	if is == refusedByAll {
		return from
	}
	if from != nil {
		from.owed = false
	}
	if is == unknown {
		return nil
	}
	if from != nil {
		from.revoked = time.Now()
	}
	if to != nil {
		to.owed, to.acceptedBy = true, by
		h.checker.transcript.add("alarm", fmt.Sprintf("%d of %s in slot %d is scheduled", to.id, to.key, to.slot))
	}
	return to
}

// sendAlarm is alarms.Send: the service gets an alarm. It writes that down, and now and then it fails or is slow.
func (p *process) sendAlarm(ctx context.Context, slot api.Slot, key []byte, request api.Alarm, _ int) error {
	if !p.alive() {
		return alarms.ErrNotSent
	}
	a, attempt := p.cluster.alarms.begin(p, string(key), request)
	defer p.cluster.alarms.end(p, string(key))
	if (a.id+attempt)%10 == 0 {
		return errors.New("the service has failed")
	}
	var record []byte
	entry := a.key + "/" + a.name // a key of its own, and a record changes only the key that Update has locked
	_, err := p.engine.Update(ctx, slot, []byte(entry), func() (_ []byte, err error) {
		record, err = json.Marshal(change{ID: -1 - a.id*1000 - attempt, Key: entry, Value: strconv.Itoa(a.id)})
		return record, err
	})
	if err != nil {
		return err
	}
	p.acknowledge(slot, record)
	p.cluster.alarms.succeeded(p, a)
	_ = pace.Sleep(ctx, time.Duration(a.id*7919%int(alarmTimeMax/time.Millisecond))*time.Millisecond) // a node may fail before it has the response
	return nil
}

func (p *process) sendingKey(key string) string { return p.nonce + "/" + key }

// begin checks an attempt that begins.
func (h *alarmHistory) begin(p *process, key string, request api.Alarm) (a *alarm, attempt int) {
	now := p.latestClock()
	h.mu.Lock()
	defer h.mu.Unlock()
	id, _ := strconv.Atoi(strings.TrimPrefix(request.Path, "/"))
	a = h.all[id]
	a.began++
	h.checker.transcript.add("alarm", fmt.Sprintf("%d is sent by %s", id, p.nonce))
	if request.At.After(now) {
		h.checker.violation("alarm %d was due at %v, and %s has sent it at %v", id, request.At, p.nonce, now)
	}
	if other := h.sending[p.sendingKey(key)]; other != nil {
		h.checker.violation("%s has sent alarms %d and %d of %s at the same time", p.nonce, other.id, id, key)
	}
	if !a.revoked.IsZero() && time.Since(a.revoked) > attemptGrace {
		h.checker.violation("%s has sent alarm %d, which was replaced or deleted %v before", p.nonce, id, time.Since(a.revoked))
	}
	h.checker.checkSender(a.slot, p.engine.SlotStatus(a.slot).Epoch, server{p.self, p.boot})
	h.sending[p.sendingKey(key)] = a
	return a, a.began
}

func (h *alarmHistory) end(p *process, key string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.sending, p.sendingKey(key))
}

// succeeded counts an attempt after which the service has the alarm's effect.
func (h *alarmHistory) succeeded(p *process, a *alarm) {
	if !p.alive() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	a.done++
	h.checker.count(func(c *counts) {
		switch {
		case a.done > 1:
			c.AlarmsRepeated++
		default:
			c.Alarms++
			if a.acceptedBy != (server{p.self, p.boot}) && a.acceptedBy != (server{}) {
				c.AlarmsMoved++
			}
		}
	})
}

// missing returns the alarms that the service should have, and has not.
func (h *alarmHistory) missing() (ids []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range h.all {
		if a.owed && a.done == 0 {
			ids = append(ids, a.id)
		}
	}
	return ids
}

// awaitAlarms waits until the service has every alarm that was acknowledged, and neither replaced nor deleted.
func (c *cluster) awaitAlarms(atMost time.Duration) {
	if until(atMost, func() bool { return len(c.alarms.missing()) == 0 }) {
		return
	}
	missing := c.alarms.missing()
	for _, id := range missing[:min(len(missing), 3)] {
		a := c.alarms.all[id]
		c.checker.violation("alarm %d is lost: %d of %d were not sent to the service %v after the last fault; %s in slot %d, accepted by %v",
			id, len(missing), len(c.alarms.all), atMost, a.key, a.slot, a.acceptedBy)
	}
}

// hasAlarms reports whether any node that runs has alarms.
func (c *cluster) hasAlarms() bool {
	for _, n := range c.nodes {
		for slot := range api.Slot(1) << slotBits {
			if p := n.process(); p != nil && p.alarms.Size(slot) > 0 {
				return true
			}
		}
	}
	return false
}
