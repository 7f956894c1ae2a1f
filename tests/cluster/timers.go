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

// Run starts a node with the cluster's timers. Settle does not wait for it: see RunNode.
func (c *Cluster) Run(t testing.TB, id, path string, args ...string) *Process {
	t.Helper()
	return c.withTTL(&Process{Name: id, t: t, path: path, args: args}).run()
}

// RunUnprivileged is Cluster.Run with the user and the directory of the function RunUnprivileged.
func (c *Cluster) RunUnprivileged(t testing.TB, own, id, path string, args ...string) *Process {
	t.Helper()
	return c.withTTL(unprivileged(t, own, id, path, args)).run()
}

func (c *Cluster) withTTL(node *Process) *Process {
	if !c.options.RealTimers {
		node.env = []string{patientTTL}
	}
	return node
}
