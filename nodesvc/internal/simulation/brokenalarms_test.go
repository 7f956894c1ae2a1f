package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/tests/tier"
)

// alarmsRule is a rule of alarms that a scenario can break.
type alarmsRule string

const (
	copiesHaveAlarms   alarmsRule = "copies of slots have their alarms"
	onlyPrimarySends   alarmsRule = "a node asks the replicas whether it still is the primary before it sends an alarm"
	neverBeforeTheTime alarmsRule = "no alarm is sent before its time"
)

// keptAlarms returns the alarms as replication sees them.
func (p *process) keptAlarms() replication.Alarms {
	if p.scenario.BrokenAlarms == copiesHaveAlarms {
		return forgetfulAlarms{p.alarms}
	}
	return p.alarms
}

func (p *process) runnerConfig() alarms.RunnerConfig {
	config := alarms.RunnerConfig{Store: p.alarms, Engine: p.engine, Send: p.sendAlarm, Logger: slog.New(slog.DiscardHandler), Now: p.wallClock}
	switch p.scenario.BrokenAlarms {
	case onlyPrimarySends:
		config.Engine = unconfirmedEngine{p.engine}
	case neverBeforeTheTime:
		config.Now = func() time.Time { return p.wallClock().Add(time.Second) }
	}
	return config
}

// forgetfulAlarms has copies of slots without their alarms.
type forgetfulAlarms struct{ *alarms.Store }

// View implements replication.Alarms.
func (forgetfulAlarms) View(api.Slot) (replication.View, error) { return nil, nil }

// unconfirmedEngine does not ask the replicas.
type unconfirmedEngine struct{ *replication.Engine }

// Read implements alarms.Engine.
func (e unconfirmedEngine) Read(ctx context.Context, slot api.Slot, read func() error, _ bool) error {
	return e.Engine.Read(ctx, slot, read, true)
}

// TestBrokenAlarms checks that a run fails if a rule of alarms is broken.
func TestBrokenAlarms(t *testing.T) {
	tier.Long(t)
	f := func(broken alarmsRule, run func(*cluster), want string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, scenario{Seed: 9, Replicas: 2, Length: 10 * time.Second, BrokenAlarms: broken})
			end := c.start()
			defer end()
			run(c)
			c.endFaults()
			c.awaitAlarms(2 * dueMax)
			if c.checker.ok() || !strings.Contains(c.checker.violations[0], want) {
				t.Errorf("without the rule that %s, found %q", broken, c.checker.violations)
			}
		})
	}
	f(copiesHaveAlarms, func(c *cluster) {
		load := c.startLoad()
		c.injectFaults()
		load.stop()
	}, "is lost")
	f(onlyPrimarySends, (*cluster).pauseEach, "has served it")
	f(neverBeforeTheTime, (*cluster).pauseEach, "was due at")
}

// pauseEach pauses one node after another. Its alarms are due when another node has taken over its slots.
func (c *cluster) pauseEach() {
	for i, n := range c.nodes {
		for number := range alarmKeys {
			c.schedule(slotOf(2*number), fmt.Sprintf("a%d", number), i, nil, 2*api.TTLDefault, nil)
		}
		c.network.setPaused(host(n.id), true)
		time.Sleep(3 * api.TTLDefault)
		c.network.setPaused(host(n.id), false)
		if !until(settleMax, c.settled) {
			c.checker.violation("the slots are not settled: %s", c.state())
		}
	}
}
