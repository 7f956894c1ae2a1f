package keyops

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
)

// DeleteMarks deletes the marks that jobs have for a key, with their responses. That of one job stays, unless it is 0.
func (s *Slots) DeleteMarks(ctx context.Context, slot api.Slot, key []byte, except api.JobID) error {
	if s.Alarms == nil {
		return nil
	}
	jobs, err := s.Alarms.Store.Jobs(slot)
	for i := 0; err == nil && i < len(jobs); i++ {
		var hasMark bool
		if hasMark, err = s.Alarms.Store.HasMark(slot, jobs[i], key); hasMark && jobs[i].ID != except {
			_, err = s.Engine.UpdateAlarms(ctx, slot, alarms.SetMarks(jobs[i], []alarms.KeyMark{{Key: key}}))
		}
	}
	return err
}

// ResetMarks has jobs send their request again to a key whose state was replaced. A failure stays, for a retry.
func (s *Slots) ResetMarks(ctx context.Context, slot api.Slot, key []byte) error {
	if s.Alarms == nil {
		return nil
	}
	jobs, err := s.Alarms.Store.Jobs(slot)
	for i := 0; err == nil && i < len(jobs); i++ {
		var mark alarms.Mark
		next := alarms.KeyMark{Key: key}
		switch mark, err = s.Alarms.Store.MarkOf(slot, jobs[i], key); {
		case mark.Restores:
			continue
		case mark.Status == alarms.MarkDone:
			next.Mark = alarms.Mark{Status: alarms.MarkToDo, Pass: mark.Pass}
		case mark.Status == alarms.MarkToDo && mark.Tries > 0: // without a mark, an outcome for the former state is not stored
		default:
			continue
		}
		_, err = s.Engine.UpdateAlarms(ctx, slot, alarms.SetMarks(jobs[i], []alarms.KeyMark{next}))
	}
	return err
}
