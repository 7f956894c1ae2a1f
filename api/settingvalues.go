package api

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// SettingChange is a setting with two values, as stead cluster set takes them.
type SettingChange struct {
	Name   string `json:"name"`
	Before string `json:"before"`
	After  string `json:"after"`
}

// String returns words such as "no-key: reject -> any".
func (c SettingChange) String() string { return fmt.Sprintf("%s: %s -> %s", c.Name, c.Before, c.After) }

// Values returns the settings that can change in the cluster's mode, by name, as stead cluster set takes them. None of them is a secret.
func (s Settings) Values() map[string]string {
	onOrOff := map[bool]string{true: "on", false: "off"}
	values := map[string]string{"keys": strings.Join(s.Keys, ","), "no-key": string(s.NoKey), "direct": "off"}
	if s.Direct != 0 {
		values["direct"] = fmt.Sprint(s.Direct)
	}
	if s.State == StateNone {
		values["cache"], values["sessions"] = onOrOff[s.Cache], string(s.Sessions.OrOff())
		return values
	}
	values["balance"], values["on-last-copy"] = string(cmp.Or(s.Balance, BalanceCount)), string(cmp.Or(s.OnLastCopy, OnLastCopyWait))
	values["replicas"], values["min-in-sync"] = numberOrAuto(s.Replicas, s.AutoReplicas), numberOrAuto(max(1, s.MinInSync), s.AutoMinInSync)
	values["disk-margin"] = onOrOff[s.DiskMargin]
	return values
}

func numberOrAuto(number int, isAuto bool) string {
	if isAuto {
		return fmt.Sprintf("auto (%d)", number)
	}
	return fmt.Sprint(number)
}

// ChangesTo returns the settings that have other values in next, by name.
func (s Settings) ChangesTo(next Settings) (changes []SettingChange) {
	before, after := s.Values(), next.Values()
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if was, isKnown := before[name]; isKnown && was != after[name] {
			changes = append(changes, SettingChange{Name: name, Before: was, After: after[name]})
		}
	}
	return changes
}
