package servers

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/text/encoding/unicode"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/dataplane"
)

// newRunner returns a proxyRunner with a command line, an environment and a configuration file.
func newRunner(t *testing.T, line string, environment map[string]string, file string) (*proxyRunner, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "proxy.conf")
	f := &proxyFlags{config: dataplane.NewConfig()}
	command := parse(t, line+" --config "+path, f.add)
	if err := cli.BindEnvironment(command.Flags(), func(name string) string { return environment[name] }); err != nil {
		t.Fatal(err)
	}
	write(t, path, file)
	a := &proxyRunner{flags: f, command: command, given: readFlagValues(command.Flags())}
	return a, a.open()
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestSettingsFile: flags take precedence over the environment, then the file, then the defaults.
func TestSettingsFile(t *testing.T) {
	a, err := newRunner(t, "--deadline 1s", map[string]string{"STEAD_DEADLINE": "2s", "STEAD_STREAM_TIMEOUT": "3s"}, `
# of this proxy
deadline = 4s
stream-timeout=5s
  idle-timeout   =   6s
control = a:1,b:1
key = header:X-Shard-Key
insecure-clients = true
id=
`)
	if err != nil {
		t.Fatal(err)
	}
	c := a.config
	got := fmt.Sprintln(c.Deadline, c.StreamTimeout, c.IdleTimeout, c.BodyMax, c.Control, c.KeyRules, c.SecurityClients.Insecure, c.ID)
	if want := fmt.Sprintln("1s", "3s", "6s", dataplane.BodyMaxDefault, "[a:1 b:1]", "[header:X-Shard-Key]", true, ""); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for _, want := range []dataplane.Setting{
		{Name: "deadline", Value: "1s", Source: cli.SourceFlag}, {Name: "stream-timeout", Value: "3s", Source: cli.SourceEnvironment},
		{Name: "idle-timeout", Value: "6s", Source: cli.SourceFile}, {Name: "body-max", Value: "1073741824", Source: cli.SourceDefault},
		{Name: "control", Value: "a:1,b:1", Source: cli.SourceFile},
	} {
		if !strings.Contains(fmt.Sprint(c.Origin.Settings), fmt.Sprint(want)) {
			t.Errorf("%v is not shown in %v", want, c.Origin.Settings)
		}
	}
}

// TestSettingsFileOfEditors: the settings are the same however an editor saves the file.
func TestSettingsFileOfEditors(t *testing.T) {
	const file = "# of this proxy\ndeadline = 4s\ncontrol = a:1,b:1\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{
		file, "\ufeff" + file, utf16, strings.ReplaceAll(file, "\n", "\r"), strings.ReplaceAll(file, "\n", "\r\n"),
		"deadline = 4s # seconds\ncontrol = a:1,b:1\t#both", "deadline = '4s'\ncontrol=\"a:1,b:1\" # both",
	} {
		a, err := newRunner(t, "", nil, file)
		if err != nil {
			t.Errorf("%q: %v", file, err)
			continue
		}
		if got := fmt.Sprint(a.config.Deadline, a.config.Control); got != "4s [a:1 b:1]" {
			t.Errorf("%q: got %s", file, got)
		}
	}
}

func TestSettingsFileRefused(t *testing.T) {
	f := func(file, want string) {
		t.Helper()
		_, err := newRunner(t, "", nil, file)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", file, err, want)
		}
	}
	f("# fine\n\ndeadlin = 4s", `proxy.conf:3: there is no setting "deadlin"`)
	f("config = other", `proxy.conf:1: there is no setting "config"`)
	f("= 4s", `there is no setting ""`)
	f("deadline 4s", `"deadline 4s" is not NAME = VALUE`)
	f("deadline = 4", `invalid argument "4" for "--deadline"`)
	f(`deadline = "4s`, "the value of deadline is invalid: a quote is not closed")
	f(`control = "a:1", "b:1"`, "text after the closing quote")
	f("d\x00e\x00", "not in UTF-8")
	f("body-max = 1\nbody-max = 2", "proxy.conf:2: body-max is already set in line 1")
	f("drain-delay = 1m", "--drain-delay 1m0s must be shorter than --stop-timeout 30s")
	f("log-level = loud", "not \"loud\"")
	for _, path := range []string{t.TempDir(), filepath.Join(t.TempDir(), "none")} {
		if err := readSettings(&pflag.FlagSet{}, path); err == nil {
			t.Errorf("%s passes for a file", path)
		}
	}
}

// TestReloadFlags: settings that can change are applied, and the others are returned.
func TestReloadFlags(t *testing.T) {
	a, err := newRunner(t, "--deadline 1s", nil, "stream-timeout = 5s\nidle-timeout = 6s\ncontrol = a:1,b:1\nlisten = h:1\nadvertise = h:2")
	if err != nil {
		t.Fatal(err)
	}
	f := func(file, wantChanged, wantWaiting, want string) {
		t.Helper()
		write(t, a.flags.file, file)
		before := readFlagValues(a.command.Flags())
		changed, waiting, err := a.reloadFlags(before)
		if err != nil {
			t.Fatal(err)
		}
		if fmt.Sprint(changed) != wantChanged || fmt.Sprint(waiting) != wantWaiting {
			t.Errorf("%q: changed %v, waiting %v; want %s, %s", file, changed, waiting, wantChanged, wantWaiting)
		}
		c := a.flags.settings()
		if got := fmt.Sprint(c.Deadline, " ", c.StreamTimeout, " ", c.IdleTimeout, " ", c.Control, " ", c.Listen); got != want {
			t.Errorf("%q: got %s, want %s", file, got, want)
		}
	}
	f("stream-timeout = 7s\ncontrol = a:1,b:1\nlisten = h:1\nadvertise = h:2\ndeadline=9s", "[idle-timeout stream-timeout]", "[]", "1s 7s 1m15s [a:1 b:1] h:1")
	f("stream-timeout = 8s\ncontrol = c:1\nlisten = h:3\nadvertise = h:2", "[stream-timeout]", "[control listen]", "1s 8s 1m15s [a:1 b:1] h:1")
	f("control = b:1\nadvertise = h:2", "[stream-timeout]", "[control listen]", "1s 1m0s 1m15s [a:1 b:1] h:1")
	f("control = a:1,b:1\nadvertise = h:2\nlisten = h:1", "[]", "[]", "1s 1m0s 1m15s [a:1 b:1] h:1")
	f("control = a:1,b:1\nadvertise = h:2\nlisten = h:1\naccess-log = json\naccess-log-file = f", "[access-log access-log-file]", "[]", "1s 1m0s 1m15s [a:1 b:1] h:1")
	f("control = a:1,b:1\nadvertise = h:2\nlisten = h:1\naccess-log = off\naccess-log-file = f", "[access-log]", "[]", "1s 1m0s 1m15s [a:1 b:1] h:1")
}

// TestReloadFlagsRefuses: errors are found at the reload, also in settings that wait for a restart.
func TestReloadFlagsRefuses(t *testing.T) {
	a, err := newRunner(t, "", nil, "deadline = 4s")
	if err != nil {
		t.Fatal(err)
	}
	f := func(file, want string) {
		t.Helper()
		write(t, a.flags.file, file)
		before := readFlagValues(a.command.Flags())
		_, _, err := a.reloadFlags(before)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", file, err, want)
		}
		a.command.Flags().VisitAll(before.restore)
	}
	f("via = a b", "valid name for Via")
	f("access-log = xml", "access log")
	f("trusted-proxies = lb.example", "cannot trust")
	f("listen = nowhere", "cannot listen")
	f("mux = on", "mux must be auto or off")
	f("connections = 0", "limit on connections must be at least 1")
	f("stream-timeout = 2562047h", "at most")
	f("drain-delay = 1m\nlisten = h:1", "must be shorter")
}

// TestFlagValuesRestore: after an error in the file, all flags have their earlier values.
func TestFlagValuesRestore(t *testing.T) {
	a, err := newRunner(t, "--key query:a", map[string]string{"STEAD_CONTROL": "x:1"}, "deadline = 4s")
	if err != nil {
		t.Fatal(err)
	}
	flags := a.command.Flags()
	before, shownBefore := readFlagValues(flags), fmt.Sprint(ListFlags(flags))
	write(t, a.flags.file, "deadline = 5s\nbody-max = 7\nnonsense")
	if _, _, err := a.reloadFlags(before); err == nil {
		t.Fatal("it passes")
	}
	flags.VisitAll(before.restore)
	if now := fmt.Sprint(ListFlags(flags)); now != shownBefore {
		t.Errorf("got  %s\nwant %s", now, shownBefore)
	}
}

// TestReloadedFlags: all flags in reloaded exist and have the annotation.
func TestReloadedFlags(t *testing.T) {
	command := &cobra.Command{}
	new(proxyFlags).add(command)
	count := 0
	command.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Annotations[reloadNote] != nil {
			count++
		}
	})
	if count != len(reloaded) {
		t.Errorf("%d flags are, %d should be", count, len(reloaded))
	}
}

// TestLogLevelChanges: a new level also applies to existing loggers.
func TestLogLevelChanges(t *testing.T) {
	a, err := newRunner(t, "", nil, "log-level = warn")
	if err != nil {
		t.Fatal(err)
	}
	f := func(level slog.Level, want bool) {
		t.Helper()
		if got := a.config.Logger.Enabled(t.Context(), level); got != want {
			t.Errorf("%v is logged: %v", level, got)
		}
	}
	f(slog.LevelInfo, false)
	a.flags.server.Level.Set(slog.LevelDebug)
	f(slog.LevelDebug, true)
}
