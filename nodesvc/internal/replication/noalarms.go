package replication

import (
	"errors"
	"fmt"
	"io"

	"github.com/stead-io/stead/api"
)

var (
	errAlarmsInState = errors.New("the state has alarms, which this node does not keep")
	errNoAlarms      = fmt.Errorf("%w: the log has records of alarms, which this node does not keep", ErrBroken)
)

// noAlarms implements Alarms for a node that keeps none. It is empty, and refuses records and states that have alarms.
type noAlarms struct{}

func (noAlarms) Position(api.Slot) (AlarmsPosition, error)           { return AlarmsPosition{}, nil }
func (noAlarms) Apply(api.Slot, AlarmsPosition, []byte) (any, error) { return nil, errNoAlarms }
func (noAlarms) Advance(api.Slot, AlarmsPosition) error              { return nil }
func (noAlarms) View(api.Slot) (View, error)                         { return nil, nil }
func (noAlarms) Restore(api.Slot, seq, io.Reader) error              { return errAlarmsInState }
func (noAlarms) Drop(api.Slot) error                                 { return nil }
func (noAlarms) Check(api.Slot, io.Reader) error                     { return errAlarmsInState }
func (noAlarms) IsSlotPaused(api.Slot) bool                          { return false }
func (noAlarms) PausedState(io.Reader) ([]byte, error)               { return nil, errAlarmsInState }
func (noAlarms) Size(api.Slot) uint64                                { return 0 }
func (noAlarms) Sync() error                                         { return nil }
func (noAlarms) ServingChanged(api.Slot)                             {}
