package cluster

import "testing"

// A busy machine pauses processes for longer than Stead's timers allow. With these, a leader survives a pause of two seconds, and a node
// one of ten. They are variables, so that a test's own flags win, and earlier releases ignore what they do not know.
const (
	patientElections = "STEAD_MEMBER_ROUND_TRIP=200ms"
	patientTTL       = "STEAD_TTL=10s"
)

// runMember starts a member. A single one cannot lose an election, and would only take longer to start with patient timers.
func (c *Cluster) runMember(name, path string, args ...string) *Process {
	c.t.Helper()
	member := &Process{Name: name, t: c.t, path: path, args: args}
	if !c.options.RealTimers && c.options.Members > 1 {
		member.env = []string{patientElections}
	}
	return member.run()
}

func (c *Cluster) runNode(t testing.TB, id, path string, args ...string) *Process {
	t.Helper()
	node := &Process{Name: id, t: t, path: path, args: args}
	if !c.options.RealTimers {
		node.env = []string{patientTTL}
	}
	return node.run()
}
