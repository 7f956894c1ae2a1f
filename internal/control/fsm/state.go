package fsm

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// State is everything that the members agree on about one service, at one log index. It never changes after Apply has returned it: readers
// may keep a pointer as long as they like, and a snapshot is such a pointer.
type State struct {
	clusterinfo.Info

	Nodes     ringstate.Nodes
	Slots     ringstate.Slots
	Placement ringstate.Placement
	Archives  archives.State
	history   history.State
	tenants   tenants.Parts

	// Founded is the index of the log entry that has added the service, or 0 for the first. Log entries name the service by it.
	Founded uint64
	// Routes say which requests the service gets. They are sorted.
	Routes []string

	removedServices  []api.RemovedService // by name
	Members          []Member
	RequestedMembers []RequestedMember // the oldest request first
	results          resultList
	deliveries       []Delivery
}

// New returns the state before the first command.
func New() *State { return &State{Generation: 1, Level: 1} }

// Ring answers what needs both the nodes and the slots.
func (s *State) Ring() ringstate.View {
	return ringstate.NewView(&s.Info, s.History(), &s.Nodes, &s.Slots, &s.Placement)
}

// Admission decides whether a node may register.
func (s *State) Admission() ringstate.Admission { return s.Ring().Admission(&s.tenants) }

// History has the list of changes and the ring versions.
func (s *State) History() history.View { return history.NewView(&s.Info, &s.history) }

// Past answers questions about earlier times. Each call returns a new one.
func (s *State) Past() *history.Past { return history.NewPast(s.source(), s.tenants.Erasures.Records) }

func (s *State) source() history.Source {
	return history.Source{History: s.History(), Table: s.Ring().Table}
}

// Tenants answers questions about keys.
func (s *State) Tenants() tenants.View {
	return tenants.NewView(&s.tenants, &s.Info, s.History(), s.Ring(), &s.Archives)
}

// At rebuilds the ring at an earlier version of this generation.
func (s *State) At(number uint64) (history.RingAt, *api.Problem) {
	return s.History().At(number, s.Ring().Table)
}

// AtFrom does what At does. It is faster, because it begins with the table of the present version.
func (s *State) AtFrom(present *ring.Table, number uint64) (history.RingAt, *api.Problem) {
	return s.History().At(number, present.Clone)
}

// Check returns an error for the first invariant of a part that does not hold. The tests call it after every command. The members have no ID
// and no name twice, and no name is requested twice.
func (s *State) Check() error {
	if s.Cluster == "" {
		return nil
	}
	checkHistory := func() error { return s.History().Check(s.Ring().Table) }
	for _, check := range []func() error{s.Ring().Check, checkHistory, s.checkMembers, s.Archives.Check, s.tenants.Check} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}
