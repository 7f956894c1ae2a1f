package api

// Limits of examples, for each status.
const (
	AlarmExamplesMax = 5  // in an AlarmReport
	AlarmSummaryMax  = 20 // in an AlarmSummary
)

// AlarmsAttention lists the statuses of alarms that need attention, the worst first.
var AlarmsAttention = []AlarmStatus{AlarmDead, AlarmLate, AlarmFailing}

// AlarmReport is what a node says of the alarms in its slots.
type AlarmReport struct {
	AlarmCounts
	// Examples are some that are dead, failing or late. They have neither headers nor a body.
	Examples []Alarm `json:"examples,omitempty"`
}

// Example returns what an AlarmReport has of an alarm that needs attention.
func (a Alarm) Example() Alarm {
	return Alarm{
		Name: a.Name, At: a.At, Path: Truncate(a.Path), Attempts: a.Attempts, Every: a.Every, Cron: Truncate(a.Cron),
		Status: a.Status, Failures: a.Failures, Error: Truncate(a.Error), Key: a.Key,
	}
}

// AlarmSummary is the response to GET /v1/alarms: what the nodes said of their alarms in the last seconds.
type AlarmSummary struct {
	AlarmCounts              // of all nodes
	Nodes       []NodeAlarms `json:"nodes"` // those that have alarms, by id
	// Examples are some that need attention: dead ones, then those that are late, then failing ones. Only operators see their keys, names,
	// paths and errors.
	Examples []Alarm `json:"examples"`
}

// NodeAlarms has the number of alarms of a node.
type NodeAlarms struct {
	ID NodeID `json:"id"`
	AlarmCounts
}

// Add adds the numbers of another node.
func (c *AlarmCounts) Add(other AlarmCounts) {
	c.Waiting += other.Waiting
	c.Late += other.Late
	c.Failing += other.Failing
	c.Dead += other.Dead
	c.Paused += other.Paused
}

// Of returns the number of alarms of a status that needs attention.
func (c AlarmCounts) Of(status AlarmStatus) int64 {
	return map[AlarmStatus]int64{AlarmDead: c.Dead, AlarmLate: c.Late, AlarmFailing: c.Failing}[status]
}

// WithoutDetails returns the summary as readers see it: an example says only how an alarm is doing, on which node.
func (s AlarmSummary) WithoutDetails() AlarmSummary {
	examples := make([]Alarm, len(s.Examples))
	for i, e := range s.Examples {
		examples[i] = Alarm{At: e.At, Attempts: e.Attempts, Status: e.Status, Failures: e.Failures, Node: e.Node}
	}
	s.Examples = examples
	return s
}
