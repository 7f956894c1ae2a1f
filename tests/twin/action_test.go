//go:build linux

package twin

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"syscall"
	"time"
)

// action is a step as it is sent to the cluster.
type action struct {
	step
	habit    habit
	key, tag string
	call     call
	carrier  string // sharding key of the request; empty: it has none
	job      *node  // where it runs without a request; nil: it is a request
	primary  *node  // of key, when it was sent
	isSignUp bool   // no earlier step has the key
	exists   bool   // the database, for the service alone

	newKey     string // if the habit creates one
	newPrimary *node

	sent  time.Time
	got   []response
	early error // the response came before a replica could have the write
}

func (r *trial) prepare(s step) (*action, error) {
	a := &action{step: s, habit: r.habits[s.habit], key: keyName(r.prefix, s.key), tag: fmt.Sprintf("%s/%d.", r.prefix, r.done)}
	if a.habit.Name == "" {
		return nil, fmt.Errorf("there is no habit %q", s.habit)
	}
	a.call = call{action: s.habit, upgrade: s.route == byUpgrade,
		query: url.Values{"owner": {a.key}, "file": {fmt.Sprint(s.file)}, "n": {fmt.Sprint(s.n)}, "tag": {a.tag}}}
	a.isSignUp = !slices.Contains(r.keys, a.key)
	a.exists = call{action: "exists", query: a.call.query}.send(r.alone.address).body == "true"
	if a.habit.Expect == expectGarbage && !a.exists { // it would pass for encryption, which has its key refused for good
		a.habit, a.call.action = r.habits["insert"], "insert"
	}
	a.primary = r.primaryOf(r.use(a.key))
	if a.habit.NewKey {
		a.newPrimary = []*node{a.primary, r.another(a.primary, s.n/2)}[s.n%2]
		a.newKey = r.use(r.keyOn(a.newPrimary, fmt.Sprintf("%s-new%d-", r.prefix, r.done)))
		a.call.query.Set("new_key", a.newKey)
	}
	if a.habit.Expect != expectEqual || s.route == byStranger || s.route == byFarJob || s.route == byNoKey {
		if err := r.awaitJobs(a.primary); err != nil { // the step may destroy their writes, or arrive before them
			return nil, err
		}
	}
	return a, r.chooseRoute(a)
}

func (r *trial) chooseRoute(a *action) error {
	switch a.route {
	case byRequest, byUpgrade, byParallel:
		a.carrier, r.placed[a.key] = a.key, true
	case byNeighbour:
		a.carrier = r.keyOn(a.primary, r.prefix+"-idle")
		return r.awaitPlaced(a.key)
	case byStranger:
		a.carrier = r.keyOn(r.another(a.primary, a.n), r.prefix+"-idle")
	case byFarJob:
		if a.job = r.another(a.primary, a.n); r.expectationOn(a.job, a) == expectEither { // only a response says which it is
			a.carrier, a.job = r.keyOn(a.job, r.prefix+"-idle"), nil
		}
	case byJob:
		a.job = a.primary
		return r.awaitPlaced(a.key)
	case byNoKey:
		return r.awaitPlaced(a.key)
	default:
		return fmt.Errorf("there is no route %q", a.route)
	}
	return nil
}

func (r *trial) use(key string) string {
	if !slices.Contains(r.keys, key) {
		r.keys = append(r.keys, key)
	}
	return key
}

func (r *trial) send(a *action) {
	a.sent = time.Now()
	for range a.habit.Requests {
		var got response
		switch {
		case a.job != nil:
			got = a.call.send(a.job.address)
			got.node = a.job.id
		case a.carrier == "":
			got = r.throughProxy(a.call)
		case len(a.got) == 0 && (a.route == byUpgrade || a.route == byNeighbour):
			got = r.sendWithoutFollower(a)
		default:
			got = r.throughProxy(a.call.withKey(a.carrier))
		}
		a.got = append(a.got, got)
	}
}

// followerPause is how long a response has to come too early. On a slow machine the test notices less, but does not fail.
const followerPause = 60 * time.Millisecond

// sendWithoutFollower sends a request while the key's follower is paused. A kill after the response would often come too late.
func (r *trial) sendWithoutFollower(a *action) response {
	slot, request := r.slotOf(a.key), a.call.withKey(a.carrier)
	if len(slot.ISR) < 2 {
		return r.throughProxy(request)
	}
	follower := r.node(slot.ISR[1].Node)
	follower.Pause()
	defer follower.Signal(syscall.SIGCONT)
	responded := make(chan response, 1)
	go func() { responded <- r.throughProxy(request) }()
	select {
	case got := <-responded:
		now, err := r.cluster.Client.Slot(r.t.Context(), slot.Slot)
		if err == nil && got.status == http.StatusOK && slices.Equal(now.ISR, slot.ISR) {
			err = differs("early", "%v came while %s, which is in sync for the key, was paused", got, follower.id)
		}
		a.early = err
		return got
	case <-time.After(followerPause):
		follower.Signal(syscall.SIGCONT)
		return <-responded
	}
}
