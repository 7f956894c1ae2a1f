package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// TestArchive runs the faults with an archive, whose bucket is away more than half of the time.
func TestArchive(t *testing.T) {
	scenarios := []scenario{
		{Seed: 21, Replicas: 1, Archive: archiveKept}, {Seed: 22, Replicas: 2, Archive: archiveKept},
		{Seed: 24, Replicas: 2, Archive: archiveLossy},
	}
	length := 15 * time.Second
	if testing.Short() {
		scenarios, length = scenarios[:1], sampleLength
	}
	for _, scenario := range scenarios {
		scenario.Length = length
		t.Run(scenario.String(), func(t *testing.T) { runScenario(t, scenario) })
	}
}

// checkArchive checks that the archive ends with the state of each slot, and that it has each acknowledged write. With archiveLossy it may
// report a gap instead. Otherwise no slot may have begun another line.
func (c *cluster) checkArchive() {
	var (
		r   *archive.Reader
		err error
	)
	for end := time.Now().Add(12 * archiveRound); time.Now().Before(end); time.Sleep(archiveRound) {
		if r, err = c.archive.open(c.archive.reach).Read(context.Background(), archive.ReadOptions{}); err == nil {
			err = c.compareWithArchive(r)
		}
		if err == nil && c.holdsNothing() {
			break
		}
	}
	if err != nil || !c.holdsNothing() {
		c.checker.violation("archive: it does not catch up, or nodes still hold records: %v", err)
		return
	}
	for slot := range api.Slot(1) << slotBits {
		if line, _ := r.Catalog().Line(slot); line.Began.After(c.archive.started) {
			c.checker.count(func(c *counts) { c.Renewed++ })
			if c.scenario.Archive == archiveKept {
				c.checker.violation("archive: slot %d has begun line %v: %s", slot, line.ID, line.Reason)
			}
		}
	}
	for slot, byKey := range c.archive.acked {
		if err := c.findWrites(r, slot, byKey); err != nil {
			c.checker.violation("archive: slot %d: %v", slot, err)
		}
	}
}

// holdsNothing reports whether no node keeps a record, or the state of a slot that has moved, for the archive.
func (c *cluster) holdsNothing() bool {
	for _, n := range c.nodes {
		for slot := range api.Slot(1) << slotBits {
			if log := n.process().engine.Archiving().Status(slot); log.Archived < log.Committed {
				return false
			}
		}
	}
	return true
}

func (c *cluster) compareWithArchive(r *archive.Reader) error {
	for slot := range api.Slot(1) << slotBits {
		at, lacks, err := r.Latest(slot)
		if err = errors.Join(lacks, err); err != nil {
			return err
		}
		archived, err := replaySlot(r, slot, at)
		if err != nil {
			return err
		}
		p := c.ownerOf(slot, nil)
		if live := p.entries.values(slot); !maps.Equal(archived, live) || at.Seq != p.engine.Archiving().Applied(slot).Seq {
			return fmt.Errorf("slot %d has %v at %s, and the archive %v at %v", slot, live, p.id, archived, at)
		}
	}
	return nil
}

// replaySlot returns the values that the archive has of a slot.
func replaySlot(r *archive.Reader, slot api.Slot, at archive.Point) (map[string]string, error) {
	ctx, state, isWhole := context.Background(), newEntries(), r.IsWhole(slot, at)
	for key, err := range r.Keys(ctx, slot) {
		if err != nil {
			return nil, err
		}
		if isWhole != (len(key) == 0) {
			continue
		}
		stream, err := r.Open(ctx, slot, key, archive.State, at)
		if err == nil && stream.HasImage {
			err = state.install(slot, string(key), stream.Image(ctx))
		}
		if err != nil {
			return nil, err
		}
		for record, err := range stream.Records(ctx) {
			if err == nil {
				_, err = state.Apply(slot, record.Data)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return state.values(slot), nil
}

func (e *entries) install(slot api.Slot, key string, image io.ReadCloser) error {
	defer image.Close()
	if key == "" {
		return e.Restore(slot, image)
	}
	value, err := io.ReadAll(image)
	e.table(slot).Values[key] = string(value)
	return err
}

// findWrites returns an error if the archive lacks an acknowledged write, and would not say so.
func (c *cluster) findWrites(r *archive.Reader, slot api.Slot, byKey map[string][]ackedWrite) error {
	ctx := context.Background()
	for key, writes := range byKey {
		stored, named := []byte(key), make(map[string]bool)
		if !c.scenario.isArchivedByKey() {
			stored = nil
		}
		for change, err := range r.Changes(ctx, slot, stored) {
			if err != nil {
				return err
			}
			named[change.Requests[0]] = true
		}
		for _, write := range slices.DeleteFunc(writes, func(w ackedWrite) bool { return named[w.id] }) {
			_, err := r.At(ctx, slot, stored, write.at)
			if err == nil { // the next line may have begun just after this write, in the same microsecond: the gap ends there
				_, err = r.At(ctx, slot, stored, write.at.Add(-time.Microsecond))
			}
			if !errors.Is(err, archive.ErrGap) || c.scenario.Archive == archiveKept {
				return fmt.Errorf("it lacks write %s of %s, at %v: %v; the lines are %+v", write.id, key, write.at, err, r.Catalog().Lines[slot])
			}
		}
	}
	return nil
}

// warmUpArchive has package archive create its shared compressors, whose channels must belong to no simulation.
func warmUpArchive() {
	ctx, site := context.Background(), &archiveSite{key: archive.NewKey()}
	a := site.open(site.reach)
	_ = a.Upload(ctx, new(archive.Bundle))
	_, _ = a.Catalog(ctx, string(a.LastUpload())) // it is none
}
