package fsm

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// LevelOf is the level that the cluster must have reached before the command may be proposed. It is 1 for all that level 16 has,
// because a leader raises the cluster to that level before it proposes anything else.
func LevelOf(command Command) int {
	if needsLevel17(command) {
		return 17
	}
	return 1
}

// needsLevel17 reports whether a command has a field that members of level 16 would ignore.
func needsLevel17(command Command) bool {
	switch c := command.(type) {
	case Bootstrap:
		is := c.Settings
		return keysNeedLevel17(is.Keys, is.NoKey) || is.Cache || is.AutoReplicas || is.AutoMinInSync
	case ringstate.Settings:
		return keysNeedLevel17(c.Keys, c.NoKey) || c.Cache != nil || c.AutoReplicas || c.AutoMinInSync
	case ringstate.Register:
		return checkNeedsLevel17(c.Registration)
	case ringstate.Drain:
		return c.Gone
	case ringstate.ApplyPlan:
		return slices.ContainsFunc(c.Edits.Add, checkNeedsLevel17)
	case ringstate.Want:
		return c.Replicas != 0
	default:
		return false
	}
}

func keysNeedLevel17(rules []string, noKey api.NoKey) bool {
	level, _ := api.KeysLevel(rules, noKey)
	return level == 17
}

func checkNeedsLevel17(r api.Registration) bool { return r.Check != nil && !r.Check.IsBasic() }

// levelSetBy is the level that a command sets, 0 if it sets none.
func levelSetBy(command Command) int {
	switch command := command.(type) {
	case Bootstrap:
		return command.Level
	case Level:
		return command.Level
	default:
		return 0
	}
}
