package alarms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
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
	missing := c.Nodes.AskPrimaries(ctx, slotclient.Rounds{Slots: c.Nodes.AllSlots(), EvenIfDown: true}, func(b *slotclient.Batch) error {
		found, _, err := c.pagesOf(ctx, b.Node, api.AlarmDead, math.MaxInt)
		if err == nil {
			b.Done(b.Slots...)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, alarm := range found {
			dead = append(dead, api.Alarm{Key: alarm.Key, Name: alarm.Name})
		}
		return err
	})
	return dead, silentOf(missing)
}

// Change replays or deletes alarms. progress is called after each.
func (c Client) Change(ctx context.Context, do string, list []api.Alarm, progress func(done int)) Changed {
	targets := make(map[target]struct{}, len(list))
	for _, alarm := range list {
		targets[target{alarm.Key, alarm.Name}] = struct{}{}
	}
	var mu sync.Mutex
	changed, done := Changed{Failed: make(map[string]int)}, 0
	// After an interruption, the remaining alarms count as failed.
	pace.ForEach(context.WithoutCancel(ctx), parallel, slices.Collect(maps.Keys(targets)), func(t target) {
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

// pausePatience is how long PauseAll waits for slots that move or fail over.
const pausePatience = 30 * time.Second

// PauseAll pauses or resumes the alarms of all slots. Slots may move in the meantime, so it asks the nodes again until each slot was
// paused, or resumed, by the node that serves it. progress is called after each round.
func (c Client) PauseAll(ctx context.Context, do string, progress func(done, slots int)) (slots int, err error) {
	all := c.Nodes.AllSlots()
	rounds := slotclient.Rounds{Slots: all, Patience: pausePatience, EvenIfDown: true, Progress: func(done int) {
		slots = done
		progress(done, len(all))
	}}
	missing := c.Nodes.AskPrimaries(ctx, rounds, func(b *slotclient.Batch) error {
		var paused api.PausedSlots
		err := c.call(ctx, b.Node, nil, &api.AlarmAction{Do: do}, &paused)
		b.Done(paused.Slots...)
		return err
	})
	if len(missing) == 0 {
		return slots, nil
	}
	for _, m := range missing {
		if !errors.Is(m.Err, slotclient.ErrAgain) {
			return slots, m.Err
		}
	}
	return slots, cmp.Or(context.Cause(ctx), fmt.Errorf("%d of %d slots are missing: %w", len(all)-slots, len(all), missing[0].Err))
}
