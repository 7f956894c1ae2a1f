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

// The settings of the first service's node.
const (
	nodeSettingsPath    = "/etc/stead/node.env"
	programSettingsPath = "/etc/stead/program.env"
)

func (l *Layout) nodeFiles(m spec.Machine, members []spec.Machine, defaults resolved) []File {
	settings, files := l.section(spec.Node, atOnce)
	_, settings = split(settings, "admin-listen")
	settings = with(settings, "listen", listen(m, l.nodePort()), "advertise", m.At(l.nodePort()), "control", Addresses(members))
	s := service{settings: settings, files: files, unit: "InaccessiblePaths=" + privateDir + "\n"}
	s.identify(l)
	if m.Zone != "" {
		_, s.settings = split(s.settings, "zone")
		s.settings = with(s.settings, "zone", m.Zone)
	}
	s.files = append(s.files, keysDropIn(l.nodeUnit(m), "InaccessiblePaths=-/var/lib/stead/control -/var/lib/stead/proxy\n"))
	s.archive(l)
	template, settingsPath := "stead-node@", l.Path(nodeSettingsPath)
	if l.HasSidecar() {
		template, settingsPath = "stead-program@", l.Path(programSettingsPath)
		s.runSidecar(l, m, defaults)
	}
	variables, args := environment(s.settings)
	start := execStart(template) + execWords(args)
	if l.IsAdded() { // the empty line drops the unit's own files, which are those of the first service
		s.unit += "EnvironmentFile=\nEnvironmentFile=" + settingsPath + "\n"
		start = strings.Replace(start, "--id %i", "--id "+m.Name, 1)
	}
	if l.HasSidecar() {
		s.unit += "EnvironmentFile=" + l.Path(VariablesPath) + "\n"
		s.files = append(s.files, File{l.Path(VariablesPath), l.Variables, restart})
		start += " --" + execWords(s.command)
	}
	return append(s.files, File{settingsPath, notice + variables, restart}, dropIn(l.nodeUnit(m), s.unit+start+"\n"))
}

// NodeCertificate returns the path of an added service's certificate on each machine, without .pem.
func (l *Layout) NodeCertificate() string { return l.Directory() + "/node" }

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

// service is how a node runs, with its command if it is a sidecar.
type service struct {
	settings spec.Section
	command  []string
	unit     string // lines for the drop-in
	files    []File
}

// identify gives the node its certificate. That of an added service also gets a user, who can read no file of the others.
func (s *service) identify(l *Layout) {
	if !l.IsAdded() {
		s.settings = with(s.settings, "tls-dir", TLSDir)
		return
	}
	ca := File{l.Directory() + "/ca.pem", l.CA, atOnce}
	s.settings = with(s.settings, "service", l.Name, "tls-ca", ca.Path, "tls-cert", l.NodeCertificate()+".pem", "tls-key", l.NodeCertificate()+"-key.pem")
	s.files = append(s.files, ca)
	s.unit += "User=" + l.User() + "\nGroup=" + l.User() + "\n"
}

func (s *service) archive(l *Layout) {
	url, key := l.Sections[spec.Archive].Get("url"), l.Path(ArchiveKeyPath)
	if url != "" {
		s.settings, s.files = with(s.settings, "archive-key-file", key), append(s.files, File{key, l.ArchiveKey, atOnce})
	}
	if directory, isShared := strings.CutPrefix(url, "file://"); isShared {
		s.unit += writable(directory) + "RestrictSUIDSGID=no\n"
	}
}

func (s *service) runSidecar(l *Layout, m spec.Machine, defaults resolved) {
	s.settings, s.command = with(s.settings, "admin-listen", listen(m, l.adminPort(spec.Node))), expand(l.Command, "{id}", m.Name)
	if !s.settings.IsOn("per-key") {
		s.runOnce(l, m)
		return
	}
	s.settings = with(s.settings, "confine", strconv.FormatBool(defaults.confines))
	s.extend("shared", defaults.shared)
	passed, _ := l.UnlistedVariables()
	s.extend("env", passed)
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
func (s *service) runOnce(l *Layout, m spec.Machine) {
	s.settings = with(s.settings, "upstream", l.upstream(), "health", "")
	_, port, _ := net.SplitHostPort(s.settings.Get("upstream"))
	data := "/var/lib/stead/service-" + instance(l.Name, m.Name)
	placeholders := []string{"{port}", port, "{data}", data, "{id}", m.Name}
	s.command = expand(s.command, placeholders...)
	id := "%i"
	if l.IsAdded() {
		id = m.Name
	}
	s.unit += fmt.Sprintf("StateDirectory=stead/service-%%i\nEnvironment=%s DATA=%s STEAD_ID=%s\n", unitWord("PORT="+port), data, id)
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
