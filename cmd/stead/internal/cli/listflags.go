package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/internal/commalist"
)

// listValue is the value of a flag that splits its text at commas.
type listValue struct {
	pflag.Value
	pflag.SliceValue
}

// Set implements pflag.Value.
func (l listValue) Set(text string) error { return l.Value.Set(commalist.Trim(text)) }

// TrimLists makes the lists among the flags ignore white space around their elements: on the command line, in variables and in files.
func TrimLists(flags *pflag.FlagSet) {
	flags.VisitAll(func(flag *pflag.Flag) {
		list, isList := flag.Value.(pflag.SliceValue)
		if !isList || flag.Value.Type() == "stringArray" { // an array takes each text whole
			return
		}
		flag.Value = listValue{flag.Value, list}
		if flag.DefValue == "[]" { // pflag hides this default only for its own types
			flag.DefValue = ""
		}
	})
}

// TrimAllLists is TrimLists for a command and all its subcommands.
func TrimAllLists(command *cobra.Command) {
	TrimLists(command.Flags())
	TrimLists(command.PersistentFlags())
	for _, subcommand := range command.Commands() {
		TrimAllLists(subcommand)
	}
}
