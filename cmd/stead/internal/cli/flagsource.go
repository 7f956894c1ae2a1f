package cli

import (
	"slices"

	"github.com/spf13/pflag"
)

// Sources of a flag's value.
const (
	SourceFlag        = "flag"
	SourceEnvironment = "environment"
	SourceFile        = "file"
	SourceDefault     = "default"
)

// SourceNote is the annotation of a flag that says where its value comes from, if not from the command line.
const SourceNote = "source"

// Note gives a flag an annotation.
func Note(flag *pflag.Flag, name, value string) {
	if flag.Annotations == nil {
		flag.Annotations = make(map[string][]string)
	}
	flag.Annotations[name] = []string{value}
}

// SetSource records where the value of a flag comes from.
func SetSource(flag *pflag.Flag, source string) { Note(flag, SourceNote, source) }

// SourceOf returns the source of a flag's value.
func SourceOf(flag *pflag.Flag) string {
	switch noted := flag.Annotations[SourceNote]; {
	case !flag.Changed:
		return SourceDefault
	case len(noted) > 0:
		return noted[0]
	default:
		return SourceFlag
	}
}

// ValuesOf returns the elements of a list, or the only value of another flag.
func ValuesOf(flag *pflag.Flag) []string {
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		return slices.Clone(list.GetSlice())
	}
	return []string{flag.Value.String()}
}

// ChangedFlags returns the flags that were set, as arguments.
func ChangedFlags(flags *pflag.FlagSet) (args []string) {
	flags.VisitAll(func(flag *pflag.Flag) {
		values := []string{flag.Value.String()}
		if list, isList := flag.Value.(pflag.SliceValue); isList {
			values = list.GetSlice()
		}
		for i := 0; flag.Changed && i < len(values); i++ {
			args = append(args, "--"+flag.Name+"="+values[i])
		}
	})
	return args
}
