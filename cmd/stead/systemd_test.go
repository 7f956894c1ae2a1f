package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/servers"
)

const unitDir = "../../docs/systemd"

// unit has the settings of a systemd unit or of an environment file.
type unit map[string][]string

func readUnits(t *testing.T) map[string]unit {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(unitDir, "*.service"))
	if err != nil || len(paths) != 7 {
		t.Fatalf("found %v, %v", paths, err)
	}
	units := map[string]unit{}
	for _, path := range paths {
		units[filepath.Base(path)] = settings(t, path)
	}
	return units
}

// settings parses the lines NAME=VALUE of a file.
func settings(t *testing.T, path string) unit {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	read := unit{}
	for line := range strings.Lines(string(raw)) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), "="); found && !strings.HasPrefix(name, "#") {
			read[name] = append(read[name], value)
		}
	}
	return read
}

// commandOf returns the command that a unit runs, and its flags.
func commandOf(t *testing.T, line string) (command *cobra.Command, flags []string) {
	t.Helper()
	words := strings.Fields(line)
	root, _ := rootCommand()
	command, rest, err := root.Find(words[1:])
	if err != nil || command == root || words[0] != "stead" {
		t.Fatalf("%s runs no command of stead: %v", line, err)
	}
	return command, rest
}

// TestUnits: the units use only flags and variables that exist, and their time limit for stopping is longer than that of the process.
func TestUnits(t *testing.T) {
	units := readUnits(t)
	delete(units, "stead-ports.service") // it runs nft
	for name, unit := range units {
		command, flags := commandOf(t, unit["ExecStart"][0])
		if err := command.ParseFlags(flags); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		checkVariables(t, command, unit)
		if name == "stead-sync.service" {
			continue // it is a client: it has no state, and stops at once
		}
		stop, err := command.Flags().GetDuration("stop-timeout")
		limit, errLimit := time.ParseDuration(unit["TimeoutStopSec"][0] + "s")
		if err != nil || errLimit != nil || limit <= stop {
			t.Errorf("%s: TimeoutStopSec is %v, --stop-timeout %v", name, limit, stop)
		}
		for _, wanted := range []string{"Restart", "LimitNOFILE", "StateDirectory", "User", "NoNewPrivileges", "ProtectSystem"} {
			if len(unit[wanted]) != 1 {
				t.Errorf("%s: %s is there %d times", name, wanted, len(unit[wanted]))
			}
		}
		checkRestarts(t, name, unit)
	}
}

// checkRestarts checks that a process is restarted whatever has ended it, unless an operator must decide.
func checkRestarts(t *testing.T, name string, of unit) {
	t.Helper()
	want := unit{"Restart": {"always"}, "StartLimitIntervalSec": {"0"}, "RestartPreventExitStatus": {strconv.Itoa(exit.CodeFinal)}}
	if name == "stead-proxy.service" {
		delete(want, "RestartPreventExitStatus") // no cluster removes a proxy
	}
	for setting, values := range want {
		if !slices.Equal(of[setting], values) {
			t.Errorf("%s: %s is %v, not %v", name, setting, of[setting], values)
		}
	}
}

// checkVariables checks that each variable in the unit's example file sets a flag of its command, or is in its command line.
func checkVariables(t *testing.T, command *cobra.Command, of unit) {
	t.Helper()
	example := filepath.Base(of["EnvironmentFile"][0])
	variables := settings(t, filepath.Join(unitDir, example))
	if len(variables) == 0 {
		t.Errorf("%s is empty", example)
	}
	for name, values := range variables {
		if slices.Contains(strings.Fields(of["ExecStart"][0]), "$"+name) {
			continue
		}
		flag := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, cli.EnvironmentPrefix)), "_", "-")
		if found := command.Flags().Lookup(flag); found == nil || cli.VariableOf(flag) != name {
			t.Errorf("%s: %s is no flag of stead %s", example, name, command.Name())
		} else if err := found.Value.Set(values[0]); err != nil {
			t.Errorf("%s: %s: %v", example, name, err)
		}
	}
}

// TestEnvironmentFiles: the files show the settings without which a first cluster is of no use.
func TestEnvironmentFiles(t *testing.T) {
	f := func(file string, command *cobra.Command, flag, comment string) {
		t.Helper()
		raw, err := os.ReadFile(filepath.Join(unitDir, file))
		if line := "\n" + comment + cli.VariableOf(flag) + "="; err != nil || !strings.Contains(string(raw), line) || command.Flag(flag) == nil {
			t.Errorf("%s lacks %q, or the command lacks the flag: %v", file, line, err)
		}
	}
	f("control.env", servers.ControlCommand(), "keys", "")
	f("program.env", servers.SidecarCommand(), "shared", "#")
	f("program.env", servers.SidecarCommand(), "allow-exec", "#")
	got, want := settings(t, filepath.Join(unitDir, "control.env"))["STEAD_KEYS"], servers.ControlCommand().Flag("keys").DefValue
	if fmt.Sprint(got) != want {
		t.Errorf("control.env has the key rules %v, but the default is %s", got, want)
	}
}

// analyze runs systemd-analyze, if it is installed.
func analyze(t *testing.T, args ...string) (output string, err error) {
	t.Helper()
	path, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	command := exec.Command(path, args...)
	command.Env = append(os.Environ(), "LC_ALL=C.UTF-8") // marks are ✓ and ✗
	raw, err := command.CombinedOutput()
	return string(raw), err
}

// localUnits writes the units to a directory, so that they run a program of this machine, and returns their paths.
func localUnits(t *testing.T, dir string) (paths []string) {
	t.Helper()
	for name := range readUnits(t) {
		raw, err := os.ReadFile(filepath.Join(unitDir, name))
		if err != nil {
			t.Fatal(err)
		}
		local := regexp.MustCompile(`(?m)^(Exec\w+)=(stead|nft)\b`).ReplaceAllString(string(raw), "$1=/bin/true")
		local = regexp.MustCompile(`(?m)^BindsTo=.*$`).ReplaceAllLiteralString(local, "") // the service is the user's own
		path := filepath.Join(dir, strings.Replace(name, "@.", "@n1.", 1))
		if err := os.WriteFile(path, []byte(local), 0o600); err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	return paths
}

// addDropIns copies the directories with additions to units.
func addDropIns(t *testing.T, dir string) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(unitDir, "*.service.d"))
	if err != nil || len(found) == 0 {
		t.Fatalf("found %v, %v", found, err)
	}
	for _, from := range found {
		if err := os.CopyFS(filepath.Join(dir, filepath.Base(from)), os.DirFS(from)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestUnitsVerify runs systemd-analyze verify.
func TestUnitsVerify(t *testing.T) {
	dir := t.TempDir()
	verified := append([]string{"verify", "--man=no", "--recursive-errors=no"}, localUnits(t, dir)...)
	addDropIns(t, dir)
	if output, err := analyze(t, verified...); err != nil || strings.Contains(output, dir) {
		t.Errorf("systemd-analyze: %v\n%s", err, output)
	}
}

// TestFloatingAddressesUnit: a proxy may change addresses of interfaces only with the addition to its unit.
func TestFloatingAddressesUnit(t *testing.T) {
	dir := t.TempDir()
	localUnits(t, dir)
	f := func(mark string) {
		t.Helper()
		output, err := analyze(t, "security", "--offline=yes", filepath.Join(dir, "stead-proxy.service"))
		if err != nil {
			t.Fatalf("systemd-analyze: %v\n%s", err, output)
		}
		for _, setting := range []string{"CapabilityBoundingSet=~CAP_NET_ADMIN", "RestrictAddressFamilies=~AF_PACKET", "RestrictAddressFamilies=~AF_NETLINK"} {
			if !strings.Contains(output, mark+" "+setting+" ") {
				t.Errorf("%s is not marked with %s", setting, mark)
			}
		}
	}
	const prevented, possible = "✓", "✗"
	f(prevented)
	addDropIns(t, dir)
	f(possible)
}
