package cli

import "github.com/spf13/pflag"

// The same thing has the same flag in all commands; TestFlagNames refuses the known synonyms.

// Annotations of flags: the name by which the environment knows a flag, and that it has no variable.
const (
	settingNote    = "setting"
	NoVariableNote = "no-variable"
)

// NameSetting gives a flag the variable of another name. A script may have set the usual one for another command: for example, a node's
// STEAD_REPLACE must not let stead restore replace all state.
func NameSetting(flags *pflag.FlagSet, name, setting string) {
	Note(flags.Lookup(name), settingNote, setting)
}

// SettingName returns the name by which the environment and the admin port know a flag.
func SettingName(flag *pflag.Flag) string {
	if setting := flag.Annotations[settingNote]; setting != nil {
		return setting[0]
	}
	return flag.Name
}

// AddAlias gives a flag a second name, which help does not show.
func AddAlias(flags *pflag.FlagSet, name, alias string) {
	others := flags.GetNormalizeFunc()
	flags.SetNormalizeFunc(func(flags *pflag.FlagSet, given string) pflag.NormalizedName {
		if given == alias {
			given = name
		}
		return others(flags, given)
	})
}

// OmitVariable is for a flag whose variable scripts may have set for another command.
func OmitVariable(flags *pflag.FlagSet, name string) { Note(flags.Lookup(name), NoVariableNote, "yes") }

// OmitVariables is OmitVariable for all flags so far. The variables of a sidecar or a program, such as STEAD_ENV and STEAD_RELEASE, must not
// change what keys run.
func OmitVariables(flags *pflag.FlagSet) {
	flags.VisitAll(func(flag *pflag.Flag) { OmitVariable(flags, flag.Name) })
}
