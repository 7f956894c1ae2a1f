package nodeslots

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/archiving"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Keyed is nodesvc.Keyed.
type Keyed interface {
	keyops.Service
	Purge(ctx context.Context, slot api.Slot) error
}

// Replayer is nodesvc.Replayer.
type Replayer interface {
	Keyed
	OpenScratch(dir string) (Scratch, error)
}

// Scratch is nodesvc.Scratch.
type Scratch = interface {
	replication.Service
	Keyed
}

// Keyed returns the open slots and their service, or why the node cannot work on keys.
func (s *Slots) Keyed() (*keyops.Slots, keyops.Service, *api.Problem) {
	opened, problem := s.Require()
	if problem != nil || s.View() == nil {
		return nil, nil, s.NotOpenYet()
	}
	service, isKeyed := s.Service.(Keyed)
	if !isKeyed {
		return nil, nil, api.NewProblem(api.CodeUnsupported, "the service does not know its keys").
			WithNext("a service in Go implements nodesvc.Keyed; one with hooks or --move-when-idle keeps its state itself")
	}
	return &keyops.Slots{Engine: opened.Engine, Alarms: opened.Alarms}, service, nil
}

// Archived returns the open slots as the archive needs them.
func (s *Slots) Archived() (*archiving.Slots, *api.Problem) {
	opened, problem := s.Require()
	if problem != nil {
		return nil, problem
	}
	slots := &archiving.Slots{Engine: opened.Engine, Alarms: opened.Alarms}
	if engine, canArchive := opened.Engine.(interface{ Archiving() *replication.Archiving }); canArchive {
		slots.Log = engine.Archiving()
	}
	return slots, nil
}
