package history

import (
	"slices"
	"sort"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/ledger"
)

// settingsMax is how many entries Ledger.Settings has at most.
// Limit (history): the changes of settings whose old and new values are kept.
const settingsMax = 1000

// SettingsEntry has the settings that held from a version on, without the hash key.
type SettingsEntry struct {
	ledger.Point
	Settings api.Settings `json:"settings"`
}

func withoutSecrets(settings api.Settings) api.Settings {
	settings.HashKey = ""
	return settings
}

// recordSettings adds the present settings to the ledger if they are new. A ledger without any gets those of the ring versions.
func (r *Recorder) recordSettings() {
	l, present := r.state.ledger, withoutSecrets(r.info.Settings)
	switch {
	case r.info.Level < api.PastSettingsLevel:
	case len(l.Settings) == 0:
		l.Settings = r.state.settingsOfVersions()
	case !l.Settings[len(l.Settings)-1].Settings.Equal(present):
		l.Settings = append(slices.Clip(l.Settings), SettingsEntry{Point: r.point(), Settings: present})
	}
	l.Settings = l.Settings[max(0, len(l.Settings)-settingsMax):]
}

// settingsOfVersions returns the settings that the ring versions know, the oldest first.
func (v View) settingsOfVersions() (entries []SettingsEntry) {
	held := v.info.Settings
	for _, record := range slices.Backward(v.versions.records.Items) {
		if record.Settings == nil {
			continue
		}
		point := ledger.Point{Version: api.Version{Generation: v.info.Generation, Number: record.Number}, Time: record.Time, Change: record.Change}
		entries, held = append(entries, SettingsEntry{Point: point, Settings: withoutSecrets(held)}), *record.Settings
	}
	if isFounded := held.State != ""; isFounded {
		entries = append(entries, SettingsEntry{Point: ledger.Point{Version: v.OldestVersion()}, Settings: withoutSecrets(held)})
	}
	slices.Reverse(entries)
	return entries
}

func (p *Past) settingsEntries() []SettingsEntry {
	if p.settings == nil {
		p.settings = p.state.ledger.Settings
	}
	if p.settings == nil {
		p.settings = p.state.settingsOfVersions()
	}
	return p.settings
}

// settingsAt returns the settings of a version, or nil if they are no longer known.
func (p *Past) settingsAt(number uint64) *api.Settings {
	entries := p.settingsEntries()
	later := sort.Search(len(entries), func(i int) bool { return entries[i].Version.Number > number })
	if later == 0 {
		return nil
	}
	return &entries[later-1].Settings
}

// SettingsOf returns the settings to which a change has given other values.
func (p *Past) SettingsOf(id api.ChangeID) []api.SettingChange {
	entries := p.settingsEntries()
	var before, after api.Settings
	for i := 1; i < len(entries); i++ {
		if entries[i].Change != id {
			continue
		}
		if after = entries[i].Settings; before.State == "" {
			before = entries[i-1].Settings
		}
	}
	if before.State == "" {
		return nil
	}
	return before.ChangesTo(after)
}

// KeyRulesChanges returns the changes of the key rules, the newest first.
func (p *Past) KeyRulesChanges() (changes []api.KeyRulesChange) {
	entries := p.settingsEntries()
	for i := len(entries) - 1; i > 0; i-- {
		if was, is := entries[i-1], entries[i]; !slices.Equal(was.Settings.Keys, is.Settings.Keys) {
			changes = append(changes, api.KeyRulesChange{
				Time: time.UnixMilli(is.Time).UTC(), Version: is.Version, Change: is.Change, Before: was.Settings.Keys, After: is.Settings.Keys,
			})
		}
	}
	return changes
}

// Show returns a change with its settings. Only with seesKeys does it have all that a command has reported, which may name keys.
func (p *Past) Show(change *Change, seesKeys bool) api.Change {
	shown := change.API()
	if seesKeys {
		shown = change.ForOperators()
	}
	shown.Settings = p.SettingsOf(change.ID)
	return shown
}
