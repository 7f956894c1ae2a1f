package fsm

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
)

// Bootstrap creates the cluster. The first leader proposes it, once.
type Bootstrap struct {
	Cluster  api.ClusterID `json:"cluster"`
	Settings api.Settings  `json:"settings"`
	Level    int           `json:"level,omitempty"` // that all founding members support; 0 means 1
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
	if c.needsManaged() && c.Level < ManagedLevel {
		return api.NewProblem(api.CodeUnsupported, "state %s with %d replicas needs level %d, the founding members support level %d",
			c.Settings.State, c.Settings.Replicas, ManagedLevel, c.Level).InField("state")
	}
	if c.Settings.Direct != 0 && c.Level < DirectLevel {
		return api.NewProblem(api.CodeUnsupported, "it needs level %d, the founding members support level %d", DirectLevel, c.Level).InField("direct")
	}
	if problem := CheckKeysLevel(c.Settings.Keys, c.Settings.NoKey, max(c.Level, 1)); problem != nil {
		return problem
	}
	t.state.Cluster = c.Cluster
	t.state.Settings = c.Settings
	t.state.Level = max(t.state.Level, c.Level)
	t.state.parts.Programs.LikeDocker = c.Level >= api.LikeDockerLevel
	slots := 1 << c.Settings.SlotBits
	t.state.slots = newSlotTable(slots)
	t.state.want = newWantTable(slots, c.Settings.Replicas)
	t.oldSettings, t.state.slotsIndex = &api.Settings{}, t.state.Index
	t.addChange("bootstrap", "", api.ChangeDone)
	return nil
}

// CheckKeysLevel refuses key rules that members of an earlier version refuse.
func CheckKeysLevel(rules []string, noKey api.NoKey, level int) *api.Problem {
	needed, setting := api.KeysLevel(rules, noKey)
	if needed <= level {
		return nil
	}
	return api.NewProblem(api.CodeUnsupported, "%s needs level %d, the cluster is at level %d", api.Truncate(setting), needed, level).InField("keys")
}

// Settings replaces those settings of the cluster that may change. Fields that are empty or nil leave a setting as it is.
type Settings struct {
	Keys  []string  `json:"keys,omitempty"`
	NoKey api.NoKey `json:"no_key,omitempty"`
	// Force allows key rules under which requests no longer find the state that nodes hold.
	Force bool `json:"force,omitempty"`

	MinInSync  *int            `json:"min_in_sync,omitempty"`
	OnLastCopy *api.OnLastCopy `json:"on_last_copy,omitempty"`
	Direct     *int64          `json:"direct,omitempty"`
	Balance    *api.Balance    `json:"balance,omitempty"`
	DiskMargin *bool           `json:"disk_margin,omitempty"`
	Cache      *bool           `json:"cache,omitempty"`

	AutoReplicas  bool `json:"auto_replicas,omitempty"`
	AutoMinInSync bool `json:"auto_min_in_sync,omitempty"`
}

func (c Settings) apply(t *txn) *api.Problem {
	if problem := CheckKeysLevel(c.Keys, c.NoKey, t.state.Level); problem != nil {
		return problem
	}
	old := t.state.Settings
	next := c.applyTo(old)
	if problem := next.Validate(); problem != nil {
		return problem
	}
	if _, problem := api.ParseKeyRules(next.Keys); problem != nil {
		return problem
	}
	if copies := t.state.CopiesNeeded(); next.MinInSync > max(copies, old.MinInSync) {
		return api.NewProblem(api.CodeConflict, "nodes still copy slots that have %d replicas: these would refuse writes", copies).InField("min_in_sync").
			WithNext("wait until the number of replicas has changed; stead ring history shows how far it is")
	}
	if problem := t.state.checkCacheSetting(next); problem != nil {
		return problem
	}
	if next.Equal(old) {
		t.result.Note = "the settings are so already"
		return nil
	}
	field := GuardedSetting(old, next, t.state.Level)
	losesState := field != "" && len(t.state.SlotsHeld()) > 0
	if losesState && !c.Force {
		hint := "force it only if that state may be lost"
		if old.MovesKeys(next) == "" {
			hint = fmt.Sprintf("raise the cluster's level: from level %d on, rules can be added after the others", AddKeysLevel)
		}
		return api.NewProblem(api.CodeSettingGuarded, "nodes hold slots, and with other key rules requests would not find their state").
			InField(field).WithNext("%s", hint)
	}
	t.oldSettings = &old
	t.state.Settings, t.state.slotsIndex = next, t.state.Index
	t.addChange("settings", "", api.ChangeDone).Lossy = losesState
	if next.Cache && !old.Cache {
		t.renewEpochs()
	}
	return nil
}

func (c Settings) applyTo(settings api.Settings) api.Settings {
	if c.Keys != nil {
		settings.Keys = c.Keys
	}
	if c.NoKey != "" {
		settings.NoKey = c.NoKey
	}
	if c.MinInSync != nil {
		settings.MinInSync, settings.AutoMinInSync = *c.MinInSync, false
	}
	settings.AutoReplicas = settings.AutoReplicas || c.AutoReplicas
	settings.AutoMinInSync = settings.AutoMinInSync || c.AutoMinInSync
	if c.OnLastCopy != nil {
		settings.OnLastCopy = *c.OnLastCopy
	}
	if c.Direct != nil {
		settings.Direct = *c.Direct
	}
	if c.DiskMargin != nil {
		settings.DiskMargin = *c.DiskMargin
	}
	if c.Cache != nil {
		settings.Cache = *c.Cache
	}
	if c.Balance != nil {
		if settings.Balance = *c.Balance; *c.Balance == api.BalanceCount {
			settings.Balance = ""
		}
	}
	return settings
}

// GuardedSetting returns the name of the setting because of which a change has to be forced while nodes hold slots, or "" if
// there is none.
func GuardedSetting(old, next api.Settings, level int) string {
	if level < AddKeysLevel && !slices.Equal(next.Keys, old.Keys) {
		return "keys"
	}
	return old.MovesKeys(next)
}

// Level raises the FSM level.
type Level struct {
	Level int `json:"level"`
}

func (c Level) apply(t *txn) *api.Problem {
	if c.Level < t.state.Level {
		return api.NewProblem(api.CodeInvalid, "the cluster is at level %d, and the level cannot be lowered", t.state.Level).InField("level")
	}
	t.result.Note = fmt.Sprintf("the cluster stands at level %d, as before", c.Level)
	if c.Level > t.state.Level {
		t.result.Note = fmt.Sprintf("the cluster stands at level %d now, and was at %d", c.Level, t.state.Level)
	}
	if t.state.Level = c.Level; t.before.Level < api.RecoveryLevel {
		t.state.parts.Erasures.adoptRecords(t, t.before)
	}
	return nil
}
