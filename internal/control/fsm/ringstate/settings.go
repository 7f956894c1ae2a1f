package ringstate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// CheckKeysLevel refuses key rules that members of an earlier version refuse.
func CheckKeysLevel(rules []string, noKey api.NoKey, level int) *api.Problem {
	needed, setting := api.KeysLevel(rules, noKey)
	if needed <= level {
		return nil
	}
	return api.NewProblem(api.CodeUnsupported, "%s needs level %d, the cluster is at level %d", api.Truncate(setting), needed, level).InField("keys")
}

// Settings replaces those settings of the cluster that may change. Fields that are "" or nil leave a setting as it is.
type Settings struct {
	Keys  []string  `json:"keys,omitzero"`
	NoKey api.NoKey `json:"no_key,omitempty"`
	// Sessions is api.SessionsOff to return to the key rules.
	Sessions api.Sessions `json:"sessions,omitempty"`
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

func (c Settings) apply(t *Txn) *api.Problem {
	if problem := CheckKeysLevel(c.Keys, c.NoKey, t.info.Level); problem != nil {
		return problem
	}
	old := t.info.Settings
	next := c.applyTo(old)
	if problem := cmp.Or(CheckSessionsLevel(c.Sessions, t.info.Level), checkStaysStateless(old, next), next.Validate()); problem != nil {
		return problem
	}
	if _, problem := api.ParseKeyRules(next.Keys); problem != nil {
		return problem
	}
	if copies := t.state.CopiesNeeded(); next.MinInSync > max(copies, old.MinInSync) {
		return api.NewProblem(api.CodeConflict, "nodes still copy slots that have %d replicas: these would refuse writes", copies).InField("min_in_sync").
			WithNext("wait until the number of replicas has changed; stead ring history shows how far it is")
	}
	if problem := t.state.Nodes.checkCacheSetting(next); problem != nil {
		return problem
	}
	if next.Equal(old) {
		t.changes.Note = "the settings are so already"
		return nil
	}
	field := GuardedSetting(old, next, t.info.Level)
	losesState := field != "" && len(t.state.Slots.Held()) > 0
	if losesState && !c.Force {
		return guarded(old, next, field)
	}
	t.oldSettings = &old
	t.info.Settings, t.state.Slots.slotsIndex = next, t.info.Index
	t.changes.Add("settings", "", api.ChangeDone).Lossy = losesState
	if next.Cache && !old.Cache {
		t.slots.renewEpochs()
	}
	if next.HasSessions() != old.HasSessions() {
		t.nodes.renewEntries()
	}
	return nil
}

// guarded refuses a change of a setting that was not forced.
func guarded(old, next api.Settings, field string) *api.Problem {
	detail, hint := "nodes hold slots, and with other key rules requests would not find their state", "force it only if that state may be lost"
	switch old.MovesKeys(next) {
	case "":
		hint = fmt.Sprintf("raise the cluster's level: from level %d on, rules can be added after the others", clusterinfo.AddKeysLevel)
	case "sessions":
		detail, hint = "with another value, requests would not find their sessions", "force it only if all sessions may end"
	}
	return api.NewProblem(api.CodeSettingGuarded, "%s", detail).InField(field).WithNext("%s", hint)
}

func (c Settings) applyTo(settings api.Settings) api.Settings {
	if c.Keys != nil {
		settings.Keys = c.Keys
	}
	if c.NoKey != "" {
		settings.NoKey = c.NoKey
	}
	if c.Sessions != "" {
		settings.Sessions = c.Sessions.Stored()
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
	if level < clusterinfo.AddKeysLevel && !slices.Equal(next.Keys, old.Keys) {
		return "keys"
	}
	return old.MovesKeys(next)
}
