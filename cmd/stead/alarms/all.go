package alarms

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc"
)

// Changed says what was done to several alarms.
type Changed struct {
	Alarms int            `json:"alarms"`           // that were replayed or deleted
	Failed map[string]int `json:"failed,omitempty"` // how many were not, by error
	Silent Silent         `json:"silent,omitempty"` // nodes whose alarms are not among them
}

// target is an alarm to change.
type target struct{ key, name string }

// Dead returns what Change needs to change all dead alarms. Silent has the nodes whose alarms are missing.
func (c Client) Dead(ctx context.Context) (dead []api.Alarm, silent Silent) {
	var mu sync.Mutex
	failures, _ := c.forServing(func(node ring.Node) error {
		found, _, err := c.pagesOf(ctx, node, api.AlarmDead, math.MaxInt)
		mu.Lock()
		defer mu.Unlock()
		for _, alarm := range found {
			dead = append(dead, api.Alarm{Key: alarm.Key, Name: alarm.Name})
		}
		return err
	})
	return dead, silentOf(failures)
}

// Change replays or deletes alarms. progress is called after each.
func (c Client) Change(ctx context.Context, do string, list []api.Alarm, progress func(done int)) Changed {
	targets := make(map[target]struct{}, len(list))
	for _, alarm := range list {
		targets[target{alarm.Key, alarm.Name}] = struct{}{}
	}
	var mu sync.Mutex
	changed, done := Changed{Failed: make(map[string]int)}, 0
	each(targets, func(t target, _ struct{}) {
		key, err := api.DecodeKey(t.key)
		if err == nil {
			err = context.Cause(ctx)
		}
		if err == nil {
			err = c.Do(ctx, key, do, t.name)
		}
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err == nil:
			changed.Alarms++
		case api.CodeOf(err) != api.CodeNotFound: // otherwise someone else has deleted it
			changed.Failed[err.Error()]++
		}
		done++
		progress(done)
	})
	return changed
}

// pauseRounds is how often PauseAll asks the nodes.
const pauseRounds = 60

// PauseAll pauses or resumes the alarms of all slots. Slots may move in the meantime, so it asks the nodes again until each slot was
// paused, or resumed, by the node that serves it. progress is called after each round.
func (c Client) PauseAll(ctx context.Context, do string, progress func(done, slots int)) (slots int, err error) {
	slots = c.Nodes.View().Table.Bits.Slots()
	reached := make(map[api.Slot]bool, slots)
	missing := errUnserved
	for range pauseRounds {
		var mu sync.Mutex
		view := c.Nodes.View()
		failures, _ := c.forServing(func(node ring.Node) error {
			var paused nodesvc.PausedSlots
			err := c.call(ctx, node, nil, &nodesvc.AlarmAction{Do: do}, &paused)
			mu.Lock()
			defer mu.Unlock()
			for _, slot := range paused.Slots {
				reached[slot] = true
			}
			return err
		})
		if progress(len(reached), slots); len(reached) == slots {
			return slots, nil
		}
		missing = errUnserved
		for _, err := range failures {
			if missing = err; !errors.Is(err, slotclient.ErrAgain) {
				return len(reached), err
			}
		}
		if err := c.Nodes.Renew(ctx, view); err != nil {
			return len(reached), err
		}
	}
	return len(reached), fmt.Errorf("%d of %d slots are missing: %w", slots-len(reached), slots, missing)
}

var errUnserved = errors.New("no node serves them now")
