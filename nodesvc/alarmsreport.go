package nodesvc

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// alarmsInterval is how often heartbeats say how the alarms are doing.
const alarmsInterval = 2 * time.Second

// alarmsReport has what heartbeats say about alarms. They never wait for it: finding it out reads from the disk.
type alarmsReport struct {
	read    func() *api.AlarmReport
	running sync.WaitGroup

	began time.Time             // when the last one was asked for
	ready chan *api.AlarmReport // gets it; nil if it was sent
}

// next returns a report that no heartbeat has had yet, or nil if there is none now.
func (r *alarmsReport) next(now time.Time) *api.AlarmReport {
	if r.ready == nil {
		if now.Sub(r.began) >= alarmsInterval {
			ready := make(chan *api.AlarmReport, 1)
			r.began, r.ready = now, ready
			r.running.Go(func() { ready <- r.read() })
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

// reportAlarms returns how the alarms of the node's slots are doing, or nil if it has no alarms.
func (s *nodeSlots) reportAlarms() *api.AlarmReport {
	opened, problem := s.alarms()
	if problem != nil {
		return nil
	}
	counts := opened.runner.Stats(s.serves).AlarmCounts
	report := &api.AlarmReport{AlarmCounts: counts}
	for _, status := range api.AlarmsAttention {
		if counts.Of(status) == 0 {
			continue
		}
		found, _, err := opened.store.List(status, "", api.AlarmExamplesMax, time.Now(), s.serves)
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
