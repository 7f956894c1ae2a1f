package fsm

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// Bootstrap creates the cluster. The first leader proposes it, once.
type Bootstrap struct {
	Cluster  api.ClusterID `json:"cluster"`
	Settings api.Settings  `json:"settings"`
	Level    int           `json:"level,omitempty"` // that all founding members support; 0 means 1
}

// NewBootstrap returns the command that founds a cluster or a service at a level. randomHex returns so many random bytes, in hex.
func NewBootstrap(settings api.Settings, level int, randomHex func(int) string) Bootstrap {
	settings.HashKey = randomHex(16)
	settings.Keys = api.StoredKeyRulesAt(level, settings.Keys, nil)
	settings.DiskMargin = settings.State == api.StateManaged
	return Bootstrap{Cluster: api.ClusterID(randomHex(16)), Settings: settings.WithoutNodes(), Level: level}
}

func (c Bootstrap) needsManaged() bool {
	is := c.Settings
	return is.State != api.StateNone || is.Replicas > 1 || is.MinInSync != 0 || is.OnLastCopy != ""
}

func (c Bootstrap) apply(t *txn) *api.Problem {
	if t.state.Cluster != "" {
		return api.NewProblem(api.CodeConflict, "the cluster exists already")
	}
	if err := c.Cluster.Validate(); err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("cluster")
	}
	if problem := c.Settings.Validate(); problem != nil {
		return problem
	}
	if c.needsManaged() && c.Level < clusterinfo.ManagedLevel {
		return api.NewProblem(api.CodeUnsupported, "state %s with %d replicas needs level %d, the founding members support level %d",
			c.Settings.State, c.Settings.Replicas, clusterinfo.ManagedLevel, c.Level).InField("state")
	}
	if c.Settings.Direct != 0 && c.Level < clusterinfo.DirectLevel {
		return api.NewProblem(api.CodeUnsupported, "it needs level %d, the founding members support level %d", clusterinfo.DirectLevel, c.Level).
			InField("direct")
	}
	if c.Settings.Groups != 0 && c.Level < api.GroupsLevel {
		return api.NewProblem(api.CodeUnsupported, "it needs level %d, the founding members support level %d", api.GroupsLevel, c.Level).InField("groups")
	}
	if problem := ringstate.CheckKeysLevel(c.Settings.Keys, c.Settings.NoKey, max(c.Level, 1)); problem != nil {
		return problem
	}
	if problem := ringstate.CheckSessionsLevel(c.Settings.Sessions, c.Level); problem != nil {
		return problem
	}
	t.state.Cluster = c.Cluster
	t.state.Settings = c.Settings
	t.state.Level = max(t.state.Level, c.Level)
	t.tenants.Found(c.Level)
	t.ring.Found()
	t.changes.Add("bootstrap", "", api.ChangeDone)
	return nil
}

// Level raises the FSM level.
type Level struct {
	Level int `json:"level"`
}

func (c Level) apply(t *txn) *api.Problem {
	if c.Level < t.state.Level {
		return api.NewProblem(api.CodeInvalid, "the cluster is at level %d, and the level cannot be lowered", t.state.Level).InField("level")
	}
	t.changes.Note = fmt.Sprintf("the cluster stands at level %d, as before", c.Level)
	if c.Level > t.state.Level {
		t.changes.Note = fmt.Sprintf("the cluster stands at level %d now, and was at %d", c.Level, t.state.Level)
	}
	t.state.Level = c.Level
	t.tenants.LevelRaised()
	return nil
}
