package nodeslots

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// In each round, the background check of a node has all files read, and the replicas of the slots that the node serves compared. The
// Checker owns the schedule, and logs and counts the results. Package replication reads, compares and repairs.
//
// The schedule depends only on the clock: a round has one step for each slot, and all nodes take a slot's step at the same time. So a
// slot is compared once in each round, also if it moves. A node that was stopped takes the steps that it has missed.

const (
	// tickInterval is how often the checker looks for steps that are due.
	tickInterval = 5 * time.Second
	// startDelay is how long a node that has registered gets to take its slots back, before it takes steps.
	startDelay = 30 * time.Second
	// A slot that differs, or was not compared, is compared again after retryDelay. Each further delay is retryFactor times as long.
	retryDelay  = 10 * time.Second
	retryFactor = 10
	retriesMax  = 4 // in a round
)

// comparingEngine is the part of *replication.Engine that a Checker uses.
type comparingEngine interface {
	VerifyFiles(ctx context.Context, part, parts int, pace replication.Pace) error
	Compare(ctx context.Context, slot api.Slot, keep api.NodeID, pace replication.Pace) (api.SlotCheck, error)
	Findings() replication.Findings
	Remember(replication.Findings)
}

// CheckerConfig configures a Checker.
type CheckerConfig struct {
	Engine   comparingEngine
	Slots    int           // of the ring
	Every    time.Duration // how long a round takes; 0: there are none
	Compares bool          // slots have replicas; otherwise only files are read
	Path     string        // of the file that says how far the check is; empty: nothing is saved
	Logger   *slog.Logger
}

// Checker checks the slots of one node.
type Checker struct {
	config   CheckerConfig
	until    atomic.Int64 // the steps before this time are done, in nanoseconds since 1970
	outcomes [len(api.CheckOutcomes)]atomic.Uint64

	// Only Run uses these.
	retries map[api.Slot]retry
	saved   []byte
}

// retry says when a slot is compared again.
type retry struct {
	at    time.Time
	delay time.Duration
	count int
}

// checkProgress is the content of the file.
type checkProgress struct {
	Until time.Time `json:"until,omitzero"`
	replication.Findings
}

// NewChecker returns a checker that continues where the last process has stopped.
func NewChecker(config CheckerConfig) *Checker {
	c, now := &Checker{config: config, retries: make(map[api.Slot]retry)}, time.Now()
	saved := checkProgress{Until: now}
	raw, err := os.ReadFile(config.Path)
	if err == nil {
		err = json.Unmarshal(raw, &saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		config.Logger.Warn("cannot read how far the background check was; it continues with the present step", "error", err)
		saved = checkProgress{Until: now}
	}
	c.until.Store(saved.Until.UnixNano())
	config.Engine.Remember(saved.Findings)
	return c
}

// Run takes the steps when they are due, until ctx ends. It takes none until isRegistered has returned true for a while.
func (c *Checker) Run(ctx context.Context, isRegistered func() bool) {
	defer c.save()
	interval, delay := tickInterval, startDelay
	if every := c.config.Every; every > 0 {
		interval, delay = min(interval, every/2), min(delay, every/2)
	}
	ticker := pace.NewTicker(interval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		c.save()
		select {
		case <-ctx.Done():
		case <-ticker.C:
			if delay > 0 && isRegistered() {
				delay -= interval
			}
			if delay <= 0 {
				c.takeSteps(ctx, time.Now())
				c.retry(ctx, time.Now())
			}
		}
	}
}

// takeSteps takes the steps that are due, for about one tick.
func (c *Checker) takeSteps(ctx context.Context, now time.Time) {
	every, slots := int64(c.config.Every), int64(c.config.Slots)
	if every == 0 {
		c.until.Store(now.UnixNano())
		return
	}
	length := every / slots
	step, last := c.until.Load()/length, now.UnixNano()/length
	step = min(max(step, last-slots), last) // one round covers everything; the clock may have been set back
	for ; step < last && time.Since(now) < tickInterval; step++ {
		if c.takeStep(ctx, api.Slot(step%slots)); ctx.Err() != nil {
			return
		}
	}
	c.until.Store(step * length)
}

func (c *Checker) takeStep(ctx context.Context, slot api.Slot) {
	if err := c.config.Engine.VerifyFiles(ctx, int(slot), c.config.Slots, replication.Background); err != nil && ctx.Err() == nil {
		c.config.Logger.Warn("cannot verify files", "error", err)
	}
	delete(c.retries, slot)
	if !c.config.Compares {
		return
	}
	if result, err := c.Compare(ctx, slot, "", replication.Background); err == nil && result.Outcome != api.CheckSame {
		c.retries[slot] = retry{at: time.Now().Add(retryDelay), delay: retryDelay}
	}
}

// retry compares the slots again that differ, or were not compared, for about one tick.
func (c *Checker) retry(ctx context.Context, now time.Time) {
	for _, slot := range c.config.Engine.Findings().Differing {
		if _, known := c.retries[slot]; !known {
			c.retries[slot] = retry{at: now.Add(retryDelay), delay: retryDelay}
		}
	}
	for slot, last := range c.retries {
		if last.count == retriesMax || now.Before(last.at) || time.Since(now) >= tickInterval || ctx.Err() != nil {
			continue
		}
		delay := last.delay * retryFactor
		c.retries[slot] = retry{at: now.Add(delay), delay: delay, count: last.count + 1}
		if result, err := c.Compare(ctx, slot, "", replication.Background); err != nil || result.Outcome == api.CheckSame {
			delete(c.retries, slot)
		}
	}
}

// Compare is Engine.Compare. It logs and counts the result.
func (c *Checker) Compare(ctx context.Context, slot api.Slot, keep api.NodeID, pace replication.Pace) (api.SlotCheck, error) {
	result, err := c.config.Engine.Compare(ctx, slot, keep, pace)
	if err != nil || ctx.Err() != nil {
		return result, err
	}
	c.outcomes[slices.Index(api.CheckOutcomes[:], result.Outcome)].Add(1)
	switch logger := c.config.Logger; result.Outcome {
	case api.CheckRepairing:
		logger.Warn("the replicas of a slot differ; copies of a sound one replace the others", "slot", slot, "replicas", result.Replicas)
	case api.CheckDiffers:
		logger.Error("the replicas of a slot differ, and it is not known which is sound; nothing was changed", "slot", slot,
			"replicas", result.Replicas, "next", "stead slots check --help")
	case api.CheckIncomplete:
		logger.Debug("cannot compare the replicas of a slot", "slot", slot, "reason", result.Detail)
	}
	return result, nil
}

// Outcomes returns how many comparisons have had each of api.CheckOutcomes.
func (c *Checker) Outcomes() (counts [len(api.CheckOutcomes)]uint64) {
	for i := range counts {
		counts[i] = c.outcomes[i].Load()
	}
	return counts
}

// Behind returns how long the next step has been due.
func (c *Checker) Behind(now time.Time) time.Duration {
	if c.config.Every == 0 {
		return 0
	}
	due := time.Unix(0, c.until.Load()).Add(c.config.Every/time.Duration(c.config.Slots) + tickInterval)
	return max(0, now.Sub(due)).Truncate(time.Second)
}

// save writes the file if its content has changed. After an error, the next process repeats some steps.
func (c *Checker) save() {
	now := checkProgress{Findings: c.config.Engine.Findings()}
	if c.config.Every > 0 {
		now.Until = time.Unix(0, c.until.Load()).UTC()
	}
	raw, err := json.Marshal(now)
	if err != nil || c.config.Path == "" || slices.Equal(raw, c.saved) {
		return
	}
	c.saved = raw
	if err := durable.WriteFile(c.config.Path, raw); err != nil {
		c.config.Logger.Warn("cannot save how far the background check is", "error", err)
	}
}
