package plan

import (
	"fmt"
	"net"
	"path"
	"strconv"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func (l *Layout) nodeUnit(m spec.Machine) string {
	if len(l.Command) == 0 {
		return "stead-node@" + m.Name
	}
	return "stead-program@" + m.Name
}

func (l *Layout) nodeFiles(m spec.Machine, members []spec.Machine, canConfine bool) []File {
	settings, files := l.section(spec.Node, copiesDir, atOnce)
	settings = with(settings, "listen", listen(m, portNode), "advertise", m.At(portNode), "control", Addresses(members), "tls-dir", TLSDir)
	if m.Zone != "" {
		_, settings = split(settings, "zone")
		settings = with(settings, "zone", m.Zone)
	}
	unit := "InaccessiblePaths=" + privateDir + "\n"
	files = append(files, keysDropIn(l.nodeUnit(m), "InaccessiblePaths=-/var/lib/stead/control -/var/lib/stead/proxy\n"))
	if url := l.Sections[spec.Archive].Get("url"); url != "" {
		settings, files = with(settings, "archive-key-file", archiveKeyPath), append(files, File{archiveKeyPath, l.ArchiveKey, atOnce})
		if directory, isShared := strings.CutPrefix(url, "file://"); isShared {
			unit += writable(directory) + "RestrictSUIDSGID=no\n"
		}
	}
	if len(l.Command) == 0 {
		variables, args := environment(settings)
		unit += execStart("stead-node@") + execWords(args) + "\n"
		return append(files, File{"/etc/stead/node.env", notice + variables, restart}, dropIn(l.nodeUnit(m), unit))
	}
	s := service{settings: with(settings, "admin-listen", listen(m, portNodeAdmin)), command: expand(l.Command, "{id}", m.Name)}
	if settings.IsOn("per-key") {
		s.settings = with(s.settings, "confine", strconv.FormatBool(canConfine || settings.Has("allow-port") || settings.IsOn("more-ports")))
	} else {
		s.runOnce(m)
	}
	variables, args := environment(s.settings)
	unit += s.unit + "EnvironmentFile=" + variablesPath + "\n" + execStart("stead-program@") + execWords(args) + " --" + execWords(s.command) + "\n"
	return append(files, File{variablesPath, l.Variables, restart}, File{"/etc/stead/program.env", notice + variables, restart}, dropIn(l.nodeUnit(m), unit))
}

// service is how a sidecar runs the command.
type service struct {
	settings spec.Section
	command  []string
	unit     string // lines for the drop-in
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
