package keys

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/textfile"
)

const keysSetLong = `Change the settings of keys, in a cluster whose sidecars have --per-key and --allow-deploy. A key's program is stopped between two
requests, and has the settings from its next start on. "stead keys show" prints them, without the values of variables. Only
"stead keys settings" and "stead archive export" reveal those values and the key's secret. The history and the logs do not,
unless the program itself prints them.

Neither a failed start nor a rollback returns a key to its former program. Keys with --always-awake can use at most four fifths of a
node's --awake-max.

A copy of a key gets the original's settings, except for --always-awake and the secret. If the copy replaces an existing key, that key
keeps its secret, and its own variables if it has any. It also keeps its fixed release, if that release belongs to the same program and
is not older than the release that has written the copied data.`

// keySettingFlags are the flags of stead keys set and stead keys create.
type keySettingFlags struct {
	asked       api.KeySettingsChange
	variables   programs.VariableFlags
	file        string
	program     string
	release     int
	alwaysAwake bool
}

func (f *keySettingFlags) add(flags *pflag.FlagSet, canUnset bool) {
	flags.StringVar(&f.program, "program", "", "`name` of the program from stead deploy that the keys run; '': the sidecars' own command")
	flags.IntVar(&f.release, "release", 0, "give the keys the fixed release with this `number`; 0: they follow deploys")
	flags.BoolVar(&f.alwaysAwake, "always-awake", false, "run the programs also without requests; --always-awake=false ends that")
	flags.StringVar(&f.file, "settings", "", "`file` from stead keys settings, with program, variables and secret; other flags override it")
	f.variables.Add(flags, &f.asked.VariableChange, canUnset)
	cli.OmitVariables(flags)
}

// read completes the request, and reports whether it has a setting.
func (f *keySettingFlags) read(command *cobra.Command) (isAny bool, err error) {
	flags := command.Flags()
	if err = f.variables.Read(command); err == nil && flags.Changed("settings") {
		err = f.readFile()
	}
	if flags.Changed("program") {
		f.asked.Program = &f.program
	}
	if flags.Changed("release") {
		f.asked.Release = &f.release
	}
	if flags.Changed("always-awake") {
		f.asked.AlwaysAwake = &f.alwaysAwake
	}
	return slices.ContainsFunc([]string{"program", "release", "always-awake", "env", "env-file", "unset", "settings"}, flags.Changed), err
}

// keySettingsFileMax limits the file of --settings, in bytes.
const keySettingsFileMax = 1 << 20

// readFile keeps the file's text out of its errors.
func (f *keySettingFlags) readFile() error {
	file, err := os.Open(f.file)
	if err != nil {
		return exit.AsUsage(err)
	}
	defer file.Close()
	var read api.KeySettingsChange
	content, err := io.ReadAll(io.LimitReader(textfile.NewReader(file), keySettingsFileMax))
	if err != nil || !utf8.Valid(content) || api.DecodeStrict(content, &read) != nil || read.Program == nil {
		return exit.Usage("%s is not the output of stead keys settings: JSON in UTF-8, with program and no unknown field", f.file)
	} else if problem := read.Validate(); problem != nil {
		return exit.Usage("%s: %v", f.file, problem)
	}
	f.asked.Env, f.asked.Program, f.asked.AlwaysAwake, f.asked.Secret = append(read.Env, f.asked.Env...), read.Program, read.AlwaysAwake, read.Secret
	return nil
}

func keysSetCommand(o *connection.Flags) *cobra.Command {
	var f keySettingFlags
	command := &cobra.Command{
		Use: "set KEY...", Short: "Give keys variables, a program or a release, or keep them awake", Long: keysSetLong, Args: cobra.MinimumNArgs(1),
		Example: "  stead keys set acme --env PLAN=pro\n  stead keys set acme --release 7",
	}
	command.Flags().BoolVar(&f.asked.Force, "force", false, "allow another program, or an older release, than has written the data, and another secret")
	f.add(command.Flags(), true)
	command.RunE = o.WithKeys(func(s *connection.Session, keys keyclient.Client, args []string) error {
		if isAny, err := f.read(command); err != nil || !isAny {
			return cmp.Or(err, exit.Usage("give a setting, such as --env NAME=VALUE"))
		}
		return f.send(s, keys, http.MethodPatch, args)
	})
	return command
}

func (f *keySettingFlags) send(s *connection.Session, keys keyclient.Client, method string, args []string) error {
	if err := f.check(s, args); err != nil {
		return err
	}
	return changes.ApplyToKeys(s, keys, slotclient.Request{Method: method, Target: nodecall.KeySettingsPath, Body: f.asked}, args)
}

// check refuses settings that do not fit the keys, and warns of doubtful variables.
func (f *keySettingFlags) check(s *connection.Session, args []string) error {
	if len(f.asked.Env) > 0 && slices.ContainsFunc(args[1:], func(key string) bool { return strings.Contains(key, "=") }) { // the history has the keys
		return exit.Usage("each variable needs its own --env; a key with = must come first")
	}
	if f.asked.Secret != "" && len(args) > 1 {
		return exit.Usage("the settings have a secret, which only one key may get")
	}
	variables, _ := f.asked.Apply(nil) // the node refuses too many
	programs.WarnOfOverrides(s.Command, variables, "run stead keys set KEY --unset")
	return nil
}

func drawKeySettings(t *output.Table, s api.KeySettings) {
	if s.Program != "" {
		parts := []string{s.Program}
		for i, number := range []int{s.Release, s.Pinned, s.Left, s.Next} {
			if number > 0 {
				parts = append(parts, fmt.Sprintf([]string{"release %d", "pinned to %d", "rolled back from %d", "starts %d next"}[i], number))
			}
		}
		t.Add("program", strings.Join(parts, ", "))
	}
	for _, failed := range s.Failed {
		t.Add("failed start", fmt.Sprintf("of release %d at %s: %s", failed.Release, output.Time(failed.Time), failed.Reason))
	}
	if len(s.Env) > 0 {
		t.Add("variables", strings.Join(s.Env, ", "))
	}
	if s.AlwaysAwake {
		t.Add("awake", "always")
	}
	if s.Life != "" {
		t.Add("life", s.Life)
	}
}
