package keyalarms

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// reportInterval is how often heartbeats say how the alarms are doing.
const reportInterval = 2 * time.Second

// Report has what heartbeats say about alarms. They never wait for it: finding it out reads from the disk.
type Report struct {
	Alarms  *Alarms
	running sync.WaitGroup

	began time.Time             // when the last one was asked for
	ready chan *api.AlarmReport // gets it; nil if it was sent
}

// Next returns a report that no heartbeat has had yet, or nil if there is none now.
func (r *Report) Next(now time.Time) *api.AlarmReport {
	if r.ready == nil {
		if now.Sub(r.began) >= reportInterval {
			ready := make(chan *api.AlarmReport, 1)
			r.began, r.ready = now, ready
			r.running.Go(func() { ready <- r.Alarms.report() })
		}
		return nil
	}
	select {
	case report := <-r.ready:
		r.ready = nil
		return report
	default:
		return nil
	}
}

// Wait returns when no report is being made.
func (r *Report) Wait() { r.running.Wait() }

// report returns how the alarms of the node's slots are doing, or nil if it has no alarms.
func (a *Alarms) report() *api.AlarmReport {
	opened, problem := a.Open()
	if problem != nil {
		return nil
	}
	counts := opened.Runner.Stats(a.Node.Owns).AlarmCounts
	report := &api.AlarmReport{AlarmCounts: counts}
	for _, status := range api.AlarmsAttention {
		if counts.Of(status) == 0 {
			continue
		}
		found, _, err := opened.Store.List(status, "", api.AlarmExamplesMax, time.Now(), a.Node.Owns)
		if err != nil {
			return report // the store has failed, and with it the engine
		}
		for _, alarm := range found {
			alarm.Status = status // one that has failed can also be late
			report.Examples = append(report.Examples, alarm.Example())
		}
	}
	return report
}
