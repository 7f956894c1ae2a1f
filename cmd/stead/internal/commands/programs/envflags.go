package programs

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/deploy"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// variablesValue is the flag --env. It prints only names, so the history gets no value.
type variablesValue []string

func (v *variablesValue) String() string { return strings.Join(api.VariableNames(*v), ",") }
func (*variablesValue) Type() string     { return "variable" }

func (v *variablesValue) Set(text string) error {
	*v = append(*v, text)
	return nil
}

// VariableFlags are the flags that change the variables of a release or a key.
type VariableFlags struct {
	change      *api.VariableChange
	files       []string
	isOfRelease bool // ${data} is no placeholder
}

// Add adds the flags to a set. They fill in change.
func (f *VariableFlags) Add(flags *pflag.FlagSet, change *api.VariableChange, canUnset bool) {
	f.change = change
	flags.Var((*variablesValue)(&change.Env), "env", "a `variable` of the program: NAME=VALUE, or the NAME of one in your environment; can be repeated")
	flags.StringArrayVar(&f.files, "env-file", nil, "`file` with lines NAME=VALUE, such as .env; can be repeated, and --env overrides it")
	if canUnset {
		flags.StringArrayVar(&change.Unset, "unset", nil, "remove the variable with this `name`; can be repeated")
	}
}

// Read takes values from the files and from the environment, and checks the variables.
func (f *VariableFlags) Read(command *cobra.Command) error {
	var unseen []string // the operator has not typed their values
	for _, path := range f.files {
		variables, err := deploy.ReadVariables(path)
		if unseen = append(unseen, variables...); err != nil {
			return exit.AsUsage(err)
		}
	}
	fromFiles := slices.Clone(unseen)
	for i, variable := range f.change.Env {
		if strings.Contains(variable, "=") {
			continue
		}
		value, isSet := os.LookupEnv(variable)
		if f.change.Env[i] += "=" + value; !isSet {
			return exit.Usage("--env number %d is neither NAME=VALUE nor the name of a variable in your environment", i+1)
		}
		unseen = append(unseen, f.change.Env[i])
	}
	f.change.Env = append(fromFiles, f.change.Env...)
	if problem := f.change.Validate(); problem != nil {
		return exit.AsUsage(problem)
	}
	if f.isOfRelease {
		unseen = releasecall.KeepShellVariables(unseen)
	}
	for i, name := range api.VariableNames(unseen) {
		for _, placeholder := range releasecall.Placeholders {
			if releasecall.HasPlaceholder(unseen[i], placeholder) {
				fmt.Fprintf(command.ErrOrStderr(), "nodes replace %s in %s; write {%[1]s} to keep that text\n", placeholder, name)
			}
		}
	}
	return nil
}

// WarnOfOverrides names the variables that replace Stead's own. The remedy is followed by the variable's name.
func WarnOfOverrides(command *cobra.Command, variables []string, remedy string) {
	for _, override := range releasecall.Overrides(variables) {
		fmt.Fprintf(command.ErrOrStderr(), "warning: %s; to remove it, %s %s\n", override.Warning, remedy, override.Name)
	}
}
