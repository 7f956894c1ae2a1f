package servers

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/dataplane"
	"github.com/stead-io/stead/internal/assignments"
	"github.com/stead-io/stead/internal/textfile"
)

// reloadNote is the annotation of a flag that can change while the process runs.
const reloadNote = "reload"

// notInFile are flags that a configuration file cannot set.
var notInFile = map[string]bool{"help": true, "config": true}

// settingsFileMax is the maximum size of a configuration file in bytes.
const settingsFileMax = 1 << 20

// readSettings sets flags from a file with lines NAME = VALUE, where names are those of flags without --. Lines that begin with #
// are comments. It does not change flags that the command line or the environment has set. It returns an error for the
// first invalid line, after it has set the flags before that.
func readSettings(flags *pflag.FlagSet, path string) error {
	info, err := os.Stat(path)
	if err == nil && (!info.Mode().IsRegular() || info.Size() > settingsFileMax) {
		err = fmt.Errorf("%s is not a file of at most %d bytes", path, settingsFileMax)
	}
	if err != nil {
		return fmt.Errorf("cannot read the configuration: %w", err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("cannot read the configuration: %w", err)
	}
	if content, err = textfile.Decode(content); err != nil {
		return fmt.Errorf("cannot read the configuration %s: %w", path, err)
	}
	seen := make(map[string]int)
	for a, invalid := range assignments.Settings.Parse(string(content)) {
		a.Name = string(flags.GetNormalizeFunc()(flags, a.Name)) // a flag may have two names
		if before := seen[a.Name]; before > 0 {
			err = fmt.Errorf("%s is already set in line %d", a.Name, before)
		} else {
			err = readSetting(flags, a.Name, a.Value, invalid)
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", path, a.Line, err)
		}
		seen[a.Name] = a.Line
	}
	return nil
}

// readSetting sets one flag. invalid is the parser's error for its line.
func readSetting(flags *pflag.FlagSet, name, value string, invalid error) error {
	flag := flags.Lookup(name)
	switch {
	case errors.Is(invalid, assignments.ErrNoAssignment):
		return fmt.Errorf("%q is not NAME = VALUE", name)
	case flag == nil || notInFile[name]:
		return fmt.Errorf("there is no setting %q", name)
	case invalid != nil:
		return fmt.Errorf("the value of %s is invalid: %w", name, invalid)
	case flag.Changed:
		return nil
	}
	if err := cli.RefuseURLIn(flag, value); err != nil {
		return err
	}
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		_ = list.Replace(nil) // Set appends to a list that was set before
	}
	if err := flags.Set(name, value); err != nil {
		return err
	}
	cli.SetSource(flag, cli.SourceFile)
	return nil
}

// flagValues are the values that flags had at some time.
type flagValues map[string]flagState

type flagState struct {
	values  []string
	changed bool
	source  []string
}

// readFlagValues returns the current values.
func readFlagValues(flags *pflag.FlagSet) flagValues {
	l := make(flagValues)
	flags.VisitAll(func(flag *pflag.Flag) {
		l[flag.Name] = flagState{values: cli.ValuesOf(flag), changed: flag.Changed, source: flag.Annotations[cli.SourceNote]}
	})
	return l
}

// restore sets a flag to its earlier value. That cannot fail, because the value was valid then.
func (l flagValues) restore(flag *pflag.Flag) {
	was := l[flag.Name]
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		_ = list.Replace(was.values)
	} else {
		_ = flag.Value.Set(was.values[0])
	}
	flag.Changed = was.changed
	delete(flag.Annotations, cli.SourceNote)
	if len(was.source) > 0 {
		cli.SetSource(flag, was.source[0])
	}
}

// differs reports whether the value of a flag has changed.
func (l flagValues) differs(flag *pflag.Flag) bool {
	return !slices.Equal(l[flag.Name].values, cli.ValuesOf(flag))
}

// ListFlags returns the flags as the admin port shows them.
func ListFlags(flags *pflag.FlagSet) (list []dataplane.Setting) {
	flags.VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "help" {
			list = append(list, dataplane.Setting{Name: cli.SettingName(flag), Value: strings.Join(cli.ValuesOf(flag), ","), Source: cli.SourceOf(flag)})
		}
	})
	return list
}
