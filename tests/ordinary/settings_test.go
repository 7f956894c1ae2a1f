//go:build e2e && linux

package ordinary

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

// machineSettings name a process, or say where it and its peers are. The test has its own values for them.
var machineSettings = []string{
	"id", "name", "config", "tls-dir", "control", "join", "expect",
	"listen", "advertise", "admin-listen", "https-listen", "raft-listen", "raft-advertise",
}

var (
	// settingLine matches a line of an EnvironmentFile, or of the proxy's configuration.
	settingLine = regexp.MustCompile(`(?m)^(?:STEAD_)?([\w-]+) ?= ?"(.*)"$`)
	// unitArguments matches the arguments in the command of a unit that follow its name and its directory.
	unitArguments = regexp.MustCompile(`(?m)^ExecStart=stead \w+ .*--data-dir \S+(.*)$`)
	unitWord      = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\S+`)
)

// settings are the arguments that stead setup gives to the processes of a new cluster. Those of a node end with the program's command.
type settings struct{ member, proxy, node []string }

// askSetup has the binary under test write the files of three machines, and reads those of the first. Neither command contacts a machine.
func askSetup(t *testing.T, binary string, initArgs []string) settings {
	dir := t.TempDir()
	mustRun(t, dir, binary, append([]string{"setup", "init", "--machines", "127.0.0.1,127.0.0.2,127.0.0.3"}, initArgs...)...)
	mustRun(t, dir, binary, "setup", "files", "files")
	m := machine{t: t, root: filepath.Join(dir, "files/m1")}
	cluster.Expose(t, m.root)
	cluster.Give(t, m.root+"/etc/stead/archive.key")
	return settings{
		member: slices.Concat(m.flagsIn("founding.env"), m.flagsIn("control.env"), m.argumentsOf("stead-control")),
		proxy:  slices.Concat(m.flagsIn("proxy.env"), m.flagsIn("proxy.conf"), []string{"--log-format=json"}),
		node:   slices.Concat(m.flagsIn("program.env"), m.argumentsOf("stead-program@m1")),
	}
}

// machine is a directory that stead setup files has written.
type machine struct {
	t    *testing.T
	root string
}

func (m machine) flagsIn(file string) (flags []string) {
	text := readFile(m.t, m.root+"/etc/stead/"+file)
	for _, match := range settingLine.FindAllStringSubmatch(text, -1) {
		name := strings.ToLower(strings.ReplaceAll(match[1], "_", "-"))
		value := match[2]
		if strings.HasPrefix(value, "/etc/stead/") {
			value = m.root + value
		}
		if !slices.Contains(machineSettings, name) {
			flags = append(flags, "--"+name+"="+value)
		}
	}
	return flags
}

func (m machine) argumentsOf(unit string) (args []string) {
	text := readFile(m.t, m.root+"/etc/systemd/system/"+unit+".service.d/10-setup.conf")
	match := unitArguments.FindStringSubmatch(text)
	if match == nil {
		m.t.Fatalf("cannot find the command of %s in:\n%s", unit, text)
	}
	for _, word := range unitWord.FindAllString(match[1], -1) {
		if unquoted, err := strconv.Unquote(word); err == nil {
			word = unquoted
		}
		args = append(args, word)
	}
	return args
}
