package main

import "github.com/spf13/pflag"

// The same thing has the same flag in all commands; TestFlagNames refuses the known synonyms. Help shows one name of a flag. Scripts may use
// another one, so that works too, without a warning.

// Annotations of flags: the name that a flag had in a release, and that it has no variable.
const (
	oldNameNote    = "old-name"
	noVariableNote = "no-variable"
)

// addAlias gives a flag a second name, which help does not show.
func addAlias(flags *pflag.FlagSet, name, alias string) {
	others := flags.GetNormalizeFunc()
	flags.SetNormalizeFunc(func(flags *pflag.FlagSet, given string) pflag.NormalizedName {
		if given == alias {
			given = name
		}
		return others(flags, given)
	})
}

// keepOldName keeps the old name of a renamed flag working. The flag also keeps its variable, and gets no new one: a script may have
// set that one for another command. For example, a node's STEAD_REPLACE must not let stead restore replace all state.
func keepOldName(flags *pflag.FlagSet, name, old string) {
	addAlias(flags, name, old)
	note(flags.Lookup(name), oldNameNote, old)
}

// releasedName returns the name by which the environment and the admin port know a flag.
func releasedName(flag *pflag.Flag) string {
	if old := flag.Annotations[oldNameNote]; old != nil {
		return old[0]
	}
	return flag.Name
}

// omitVariable is for a flag that a released command has gained. Scripts may have set its variable for another command.
func omitVariable(flags *pflag.FlagSet, name string) { note(flags.Lookup(name), noVariableNote, "yes") }

// omitVariables is omitVariable for all flags so far. The variables of a sidecar or a program, such as STEAD_ENV and STEAD_RELEASE, must not
// change what keys run.
func omitVariables(flags *pflag.FlagSet) {
	flags.VisitAll(func(flag *pflag.Flag) { omitVariable(flags, flag.Name) })
}
