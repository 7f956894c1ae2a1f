package plan

import (
	"fmt"
	"maps"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func (l *Layout) nodeUnit(m spec.Machine) string {
	if !l.HasSidecar() {
		return "stead-node@" + m.Name
	}
	return "stead-program@" + m.Name
}

func (l *Layout) nodeFiles(m spec.Machine, members []spec.Machine, defaults resolved) []File {
	settings, files := l.section(spec.Node, atOnce)
	_, settings = split(settings, "admin-listen")
	settings = with(settings, "listen", listen(m, PortNode), "advertise", m.At(PortNode), "control", Addresses(members), "tls-dir", TLSDir)
	if m.Zone != "" {
		_, settings = split(settings, "zone")
		settings = with(settings, "zone", m.Zone)
	}
	unit := "InaccessiblePaths=" + privateDir + "\n"
	files = append(files, keysDropIn(l.nodeUnit(m), "InaccessiblePaths=-/var/lib/stead/control -/var/lib/stead/proxy\n"))
	if url := l.Sections[spec.Archive].Get("url"); url != "" {
		settings, files = with(settings, "archive-key-file", ArchiveKeyPath), append(files, File{ArchiveKeyPath, l.ArchiveKey, atOnce})
		if directory, isShared := strings.CutPrefix(url, "file://"); isShared {
			unit += writable(directory) + "RestrictSUIDSGID=no\n"
		}
	}
	if !l.HasSidecar() {
		variables, args := environment(settings)
		unit += execStart("stead-node@") + execWords(args) + "\n"
		return append(files, File{"/etc/stead/node.env", notice + variables, restart}, dropIn(l.nodeUnit(m), unit))
	}
	s := service{settings: with(settings, "admin-listen", listen(m, l.adminPort(spec.Node))), command: expand(l.Command, "{id}", m.Name)}
	if settings.IsOn("per-key") {
		s.settings = with(s.settings, "confine", strconv.FormatBool(defaults.confines))
		s.extend("shared", defaults.shared)
		passed, _ := l.UnlistedVariables()
		s.extend("env", passed)
	} else {
		s.runOnce(m)
	}
	variables, args := environment(s.settings)
	unit += s.unit + "EnvironmentFile=" + VariablesPath + "\n" + execStart("stead-program@") + execWords(args) + " --" + execWords(s.command) + "\n"
	return append(files, File{VariablesPath, l.Variables, restart}, File{"/etc/stead/program.env", notice + variables, restart}, dropIn(l.nodeUnit(m), unit))
}

// UnlistedVariables returns the names in Variables that the setting env lacks, if each key has a program. The sidecar may use those that are
// withheld from the programs, such as for its bucket.
func (l *Layout) UnlistedVariables() (passed, withheld []string) {
	if !l.Sections[spec.Node].IsOn("per-key") {
		return nil, nil
	}
	variables, _ := ParseVariables(l.Variables)
	for _, listed := range l.Sections[spec.Node].Find("env").Values {
		name, _, _ := strings.Cut(listed, "=")
		delete(variables, name)
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		if strings.HasPrefix(name, "STEAD_") || strings.HasPrefix(name, "AWS_") {
			withheld = append(withheld, name)
		} else {
			passed = append(passed, name)
		}
	}
	return passed, withheld
}

// service is how a sidecar runs the command.
type service struct {
	settings spec.Section
	command  []string
	unit     string // lines for the drop-in
}

// extend adds values to a flag that can be repeated.
func (s *service) extend(name string, values []string) {
	if len(values) > 0 {
		extended := spec.Setting{Name: name, Type: "stringArray", Values: slices.Concat(s.settings.Find(name).Values, values)}
		_, others := split(s.settings, name)
		s.settings = append(others, extended)
	}
}

// runOnce gives a service that runs once on a machine a port and a directory, as stead dev does.
func (s *service) runOnce(m spec.Machine) {
	s.settings = with(s.settings, "upstream", fmt.Sprint("127.0.0.1:", portService), "health", "")
	_, port, _ := net.SplitHostPort(s.settings.Get("upstream"))
	data := "/var/lib/stead/service-" + m.Name
	placeholders := []string{"{port}", port, "{data}", data, "{id}", m.Name}
	s.command = expand(s.command, placeholders...)
	s.unit = fmt.Sprintf("StateDirectory=stead/service-%%i\nEnvironment=%s DATA=%s STEAD_ID=%%i\n", unitWord("PORT="+port), data)
	for i, setting := range s.settings {
		values := expand(setting.Values, placeholders...)
		s.settings[i].Values = values
		if setting.Name != "sqlite" && setting.Name != "files" || values[0] == "" {
			continue
		}
		if !path.IsAbs(values[0]) {
			values[0] = data + "/" + values[0]
		} else if fixed, _, _ := strings.Cut(values[0], "{"); !strings.HasPrefix(fixed, data) {
			s.unit += writable(path.Dir(fixed))
		}
	}
}

func expand(words []string, placeholders ...string) (expanded []string) {
	for _, word := range words {
		expanded = append(expanded, strings.NewReplacer(placeholders...).Replace(word))
	}
	return expanded
}
