package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// EnvironmentPrefix is the prefix of all variables that set flags.
const EnvironmentPrefix = "STEAD_"

// notFromEnvironment are flags that only the command line can set.
var notFromEnvironment = map[string]bool{"help": true, "version": true}

// VariableOf returns the name of a flag's variable: STEAD_FOO_BAR for --foo-bar.
func VariableOf(flag string) string {
	return EnvironmentPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// CompleteFlags sets a command's flags from the environment of the process, and checks the paths in them.
func CompleteFlags(command *cobra.Command, args []string) error {
	if err := BindEnvironment(command.Flags(), os.Getenv); err != nil {
		return err
	}
	return RefuseURLs(command, args)
}

// BindEnvironment sets flags from their variables, except those that the command line has set. Empty variables are ignored.
func BindEnvironment(flags *pflag.FlagSet, lookup func(string) string) (err error) {
	flags.VisitAll(func(flag *pflag.Flag) {
		variable := VariableOf(SettingName(flag))
		value := lookup(variable)
		if err != nil || flag.Changed || value == "" || notFromEnvironment[flag.Name] || flag.Annotations[NoVariableNote] != nil {
			return
		}
		if failed := flags.Set(flag.Name, value); failed != nil {
			err = fmt.Errorf("cannot use %s: %w", variable, failed)
		}
		SetSource(flag, SourceEnvironment)
	})
	return err
}
