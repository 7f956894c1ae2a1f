package setup

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/assignments"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// warnOfVariables names the variables that may not do what their author means. It prints no value. The machines get the file as it is, so
// a value that is applied stays.
func warnOfVariables(out io.Writer, l *plan.Layout) {
	for a, err := range assignments.Systemd.Parse(l.Variables) {
		if err != nil {
			continue // readVariables reports it
		}
		place := fmt.Sprintf("%s:%d", l.VariablesFile(), a.Line)
		if !isSameInDotEnv(a) {
			fmt.Fprintf(out, "warning: %s: systemd reads %s differently from --env-file: it keeps comments and \\n as text; "+
				"put the value in single quotes with real line breaks, and comments on their own lines\n", place, a.Name)
		}
		if l.HasSidecar() {
			warnOfOverrides(out, place, []string{a.Name + "=" + a.Value})
		}
	}
	env := l.Sections[spec.Node].Find("env")
	withValues := slices.DeleteFunc(slices.Clone(env.Values), func(variable string) bool { return !strings.Contains(variable, "=") })
	warnOfOverrides(out, fmt.Sprintf("%s:%d", spec.FileName, env.Line), withValues)
}

// isSameInDotEnv reports whether --env-file would read the text of an assignment as that one value.
func isSameInDotEnv(a assignments.Assignment) bool {
	var values []string
	for other, err := range assignments.DotEnv.Parse(a.Name + "=" + strings.TrimSuffix(a.Written, "\r")) {
		if err != nil {
			return false
		}
		values = append(values, other.Value)
	}
	return slices.Equal(values, []string{a.Value})
}

func warnOfOverrides(out io.Writer, place string, variables []string) {
	for _, override := range releasecall.Overrides(variables) {
		fmt.Fprintf(out, "warning: %s: %s\n", place, override.Warning)
	}
}
