package nodesvc

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/shardkey"
	"github.com/stead-io/stead/nodesvc/alarms"
	"github.com/stead-io/stead/nodesvc/slotstore"
)

// alarmsName is the directory with the alarms, in that of the log.
const alarmsName = "alarms"

// nodeAlarms are the alarms of a node's slots.
type nodeAlarms struct {
	store  *alarms.Store
	runner *alarms.Runner
}

func (n *Node) openAlarms(layout storeLayout) (*nodeAlarms, error) {
	config := slotstore.Config{Memory: n.dir.path == "", Logger: n.logger}
	if !config.Memory {
		config.Dir = filepath.Join(n.dir.file(logName), alarmsName)
	}
	store, err := alarms.Open(alarms.StoreConfig{Config: config, Slots: 1 << layout.SlotBits})
	if err != nil {
		return nil, err
	}
	return &nodeAlarms{store: store}, nil
}

func (n *Node) newAlarmRunner(r *replicator) *alarms.Runner {
	return alarms.NewRunner(alarms.RunnerConfig{
		Store: r.alarms.store, Engine: r.engine, Send: n.sendAlarm, IsQueued: n.alarmsQueued.Load, Logger: n.logger,
		IsSuspended: func(key []byte) bool { return n.CheckSuspended(key) != nil },
	})
}

// Schedule has the service get a request for a key at a later time, see [api.Alarm]. One that is due now is sent while the caller continues.
// An alarm of the same name is replaced; if it is being sent, only once it has succeeded or is dead.
//
// The handler of the first [Node.Guard] gets the request, with the headers Stead-Alarm and Stead-Alarm-Attempt. It is sent again until a
// response has a status 2xx, so the service may get it more than once.
//
// Errors are *api.Problem, as those of [Node.Update].
func (n *Node) Schedule(ctx context.Context, key []byte, alarm api.Alarm) error {
	_, _, err := n.schedule(ctx, key, alarm, byService, nil)
	return err
}

// scheduler says who schedules an alarm.
type scheduler uint8

const (
	byClient  scheduler = iota // replaces an alarm at once
	byService                  // may be handling the alarm that it replaces
)

// schedule returns the alarm as it is shown, and whether the key had none of its name. header is that of a client's request.
func (n *Node) schedule(ctx context.Context, key []byte, alarm api.Alarm, by scheduler, header http.Header) (stored api.Alarm, isNew bool, err error) {
	if problem := n.checkAlarms(); problem != nil {
		return stored, false, problem
	}
	now := time.Now()
	if problem := alarm.Normalize(now); problem != nil {
		return stored, false, problem
	}
	problem := addKey(n.View(), key, &alarm)
	if problem == nil && by == byClient {
		problem = inheritHeaders(n.View(), key, &alarm, header)
	}
	if problem != nil {
		return stored, false, problem
	}
	var record []byte
	if by == byService {
		record = n.replicator.Load().alarms.runner.PutByService(n.View().Slot(key), key, alarm, now)
	} else {
		record = alarms.Put(key, alarm, now)
	}
	result, err := n.updateAlarms(ctx, key, record)
	if err != nil {
		return stored, false, err
	}
	return alarms.WithoutHidden(alarm), result == true, nil
}

// Unschedule deletes an alarm. It does nothing if there is none of that name.
func (n *Node) Unschedule(ctx context.Context, key []byte, name string) error {
	if problem := n.checkAlarms(); problem != nil {
		return problem
	}
	_, err := n.updateAlarms(ctx, key, alarms.Delete(key, name))
	if errors.Is(err, alarms.ErrAbsent) {
		return nil
	}
	return err
}

// UnscheduleAll deletes all alarms of a key.
func (n *Node) UnscheduleAll(ctx context.Context, key []byte) error {
	for n.checkAlarms() == nil { // otherwise there are none
		var found []api.Alarm
		err := n.readAlarms(ctx, key, func(store *alarms.Store, slot api.Slot) (err error) {
			found, err = store.OfKey(slot, key, "", alarmsMax, time.Now())
			return err
		})
		for i := 0; err == nil && i < len(found); i++ {
			err = n.Unschedule(ctx, key, found[i].Name)
		}
		if err != nil || len(found) == 0 {
			return err
		}
	}
	return nil
}

// Scheduled returns an alarm of a key; found is false if there is none of that name.
func (n *Node) Scheduled(ctx context.Context, key []byte, name string) (alarm api.Alarm, found bool, err error) {
	err = n.readAlarms(ctx, key, func(store *alarms.Store, slot api.Slot) (err error) {
		alarm, err = store.Get(slot, key, name, time.Now())
		return err
	})
	if errors.Is(err, alarms.ErrAbsent) {
		return api.Alarm{}, false, nil
	}
	return alarm, err == nil, err
}

// checkAlarms returns why the node accepts no alarms, or nil.
func (n *Node) checkAlarms() *api.Problem {
	switch opened := n.replicator.Load(); {
	case opened == nil:
		return n.notOpenYet()
	case opened.alarms == nil:
		return api.NewProblem(api.CodeUnsupported, "alarms need a cluster whose slots move with their state, not state %s", opened.state)
	case n.membership.level.Load() < api.AlarmsLevel:
		return api.NewProblem(api.CodeUnsupported, "alarms need cluster level %d", api.AlarmsLevel).
			WithNext("when all nodes run this version: stead cluster set level=%d", api.AlarmsLevel)
	case !opened.alarms.store.InUse():
		if node, found := opened.peers.LacksAlarms(); found { // later, this node connects with none
			return api.NewProblem(api.CodeUnsupported, "node %s runs a version that cannot read alarms", node).WithNext("replace the binary of all nodes")
		}
	}
	return nil
}

func (n *Node) updateAlarms(ctx context.Context, key []byte, record []byte) (result any, err error) {
	if len(key) == 0 || len(key) > api.KeyLengthMax {
		return nil, api.NewProblem(api.CodeBadKey, "a key has 1 to %d bytes, not %d", api.KeyLengthMax, len(key))
	}
	err = n.withEngine(ctx, key, func(slots engine, slot api.Slot) (err error) {
		result, err = slots.UpdateAlarms(ctx, slot, record)
		return err
	})
	if c := requestContextFrom(ctx); c != nil && !nothingAppended(err) {
		c.appended.Store(true)
	}
	return result, err
}

// readAlarms calls read, and returns when it is certain that what it has read was current.
func (n *Node) readAlarms(ctx context.Context, key []byte, read func(*alarms.Store, api.Slot) error) error {
	if problem := n.checkAlarms(); problem != nil {
		return problem
	}
	slot, _, problem := n.slotOf(ctx, key)
	if problem != nil {
		return problem
	}
	return n.Read(ctx, key, func() error { return read(n.replicator.Load().alarms.store, slot) })
}

// addKey makes the request of an alarm one for the key, as clients send it: it adds the header or cookie in which the service expects the
// key. It returns a problem if the request has another key, because proxies would send it to another node.
func addKey(view *ring.View, key []byte, alarm *api.Alarm) *api.Problem {
	rules, problem := api.ParseKeyRules(view.Settings.Keys)
	if problem != nil {
		return problem
	}
	found, rule, err := shardkey.Extract(rules, &shardkey.Request{
		Target: []byte(alarm.Path), Headers: alarmHeaders(alarm), Length: int64(len(alarm.Body) + len(alarm.Data)), Body: alarm.Content(),
	})
	switch {
	case errors.Is(err, shardkey.ErrNoKey):
		putKey(rules, string(key), alarm)
		return nil
	case err != nil:
		return problemOf(err)
	case !bytes.Equal(found, key):
		return api.NewProblem(api.CodeInvalid, "the request has the key %q by the rule %s, but the alarm is for %q",
			api.Truncate(string(found)), view.Settings.Keys[rule], api.Truncate(string(key)))
	default:
		return nil
	}
}

// putKey adds the header or cookie of the first rule that reads one.
func putKey(rules []api.KeyRule, key string, alarm *api.Alarm) {
	if strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == ';' || r == ',' || r == '"' }) {
		return
	}
	for _, rule := range rules {
		switch rule.Source {
		case api.KeyFromHeader:
			alarm.SetHeader(rule.Name, key)
		case api.KeyFromCookie:
			cookie := rule.Name + "=" + key
			if others := alarm.Headers["Cookie"]; others != "" {
				cookie = others + "; " + cookie
			}
			alarm.SetHeader("Cookie", cookie)
		default:
			continue
		}
		return
	}
}

func alarmHeaders(alarm *api.Alarm) (list shardkey.HeaderList) {
	for name, value := range alarm.Headers {
		list = append(list, [2]string{name, value})
	}
	return list
}
