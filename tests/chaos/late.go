//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/testkit/history"
)

// delayer makes requests of one proxy arrive late, again and again, while other faults happen. Each time it writes to keys of its
// own through that proxy. When these writes must have no effect any more, it overwrites them through another proxy. After the late
// requests have arrived, it reads the keys.
type delayer struct {
	*experiment
	schedule *Schedule
	faults   int
}

const (
	// resendWait is how long the network works between two faults. The kernel sends lost data again after 13 s and 26 s, if it
	// has not given up the connection.
	resendWait = 13 * time.Second
	// lateKeys is the number of keys of each fault.
	lateKeys = 8
)

func newDelayer(e *experiment) *delayer {
	tally := e.counts.snapshot()
	d := &delayer{experiment: e, schedule: NewLateSchedule(e.config.Seed, e.cluster.fleet), faults: tally.Faults[SendAgain] + tally.Faults[KeepPackets]}
	for range d.faults {
		d.schedule.Next()
	}
	return d
}

// run injects faults until the context ends. It returns an error if a late request took effect.
func (d *delayer) run(ctx context.Context) error {
	for ctx.Err() == nil {
		fault := d.schedule.Next()
		d.log.Printf("beside other faults: %s", fault)
		keys := make([]string, lateKeys)
		for i := range keys {
			keys[i] = fmt.Sprintf("late%d-%d-%d", d.counts.snapshot().Resumed, d.faults, i)
		}
		d.inject(ctx, fault, keys)
		_ = pace.Sleep(ctx, resendWait)
		if ctx.Err() != nil {
			return nil
		}
		d.send(ctx, keys, history.Get, route{proxies: d.load.proxies, deadline: proxyDeadline})
		if err := d.check(keys); err != nil {
			return fmt.Errorf("after %s: %w", fault, err)
		}
		d.faults++
		d.counts.do(func(t *Tally) { t.Faults[fault.Kind]++ })
	}
	return nil
}

func (d *delayer) inject(ctx context.Context, fault Fault, keys []string) {
	network, ways := d.cluster.network, both(fault.Victim, d.cluster.fleet.All())
	if fault.Kind == KeepPackets {
		network.Keep(ways)
		defer network.Release(ways)
	} else {
		network.Cut(ways)
		defer network.Heal(ways)
	}
	over := time.After(fault.Length)
	d.send(ctx, keys, history.Put, route{proxies: []string{d.load.url(fault.Victim)}, deadline: lateDeadline})
	select {
	case <-over:
	case <-ctx.Done():
		return
	}
	d.send(ctx, keys, history.Put, route{proxies: d.load.proxies, deadline: proxyDeadline})
}

// send sends an operation for each key, all at the same time, and waits for the responses.
func (d *delayer) send(ctx context.Context, keys []string, kind history.Kind, by route) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var all sync.WaitGroup
	for i, key := range keys {
		all.Go(func() {
			o := d.recorder.BeginLast(history.Operation{Client: workers + lateWorkers + i, Key: key, Kind: kind, Within: by.deadline + applyMax})
			d.load.record(o, d.load.send(ctx, o, "", by.proxies[i%len(by.proxies)]))
		})
	}
	all.Wait()
}
