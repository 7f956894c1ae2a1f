package spec

import (
	"fmt"
	"strings"
)

const head = `# A Stead cluster. After each change, run: stead setup apply
# A relative path of a file begins here, and the machines get a copy. An absolute one is on the machines.

# What to install: a .deb or a binary for Linux, on this computer. By default, the stead that runs apply.
%s

# Each machine runs a node and a proxy, and up to three run a member. If the others reach it at
# another address than ssh does, write: m4 = { ssh = "ann@web4:2222", address = "10.0.0.4" }
[machines]
`

var sectionComments = map[string]string{
	Control: "Flags of stead control.",
	Node:    "The service's command, which the machines must have and run in /, and flags of stead sidecar.\n# Without a command or per-key, flags of stead node.",
	Proxy:   "Flags of stead proxy. It listens on the ports 80 and 443, and refuses the alarms of clients.",
	Image:   "The container image of the program app, and flags of stead deploy for it. apply deploys it when this section changes.",
	Archive: "The url and flags of stead archive enable.",
}

const networkComment = `# Programs can connect only to public addresses, and to:
# allow-net = ["10.0.0.5:5432"]
`

// Format returns the text of a new file. Check must have succeeded.
func (s *Spec) Format() []byte {
	install := `# package = "stead_0.1.0-1_{arch}.deb"`
	if s.Package != "" {
		install = "package = " + quote(s.Package)
	}
	text := fmt.Appendf(nil, head, install)
	for _, m := range s.Machines {
		if _, host, _ := m.Login(); host == m.Address {
			text = fmt.Appendf(text, "%s = %s\n", m.Name, quote(m.SSH))
		} else {
			text = fmt.Appendf(text, "%s = { ssh = %s, address = %s }\n", m.Name, quote(m.SSH), quote(m.Address))
		}
	}
	for _, name := range sectionNames {
		section := s.Sections[name]
		if name == Image && len(section) == 0 {
			continue
		}
		text = fmt.Appendf(text, "\n# %s\n[%s]\n", sectionComments[name], name)
		if name == Node && len(s.Command) > 0 {
			text = append(text, Setting{Name: "command", Values: s.Command, IsList: true}.format()...)
		}
		for _, setting := range section {
			text = append(text, setting.format()...)
		}
		if section.IsOn("own-network") && !section.Has("allow-net") && !section.Has("allow-port") {
			text = append(text, networkComment...)
		}
	}
	return text
}

func (s Setting) format() string {
	var values []string
	for _, value := range s.Values {
		if s.Type != "bool" && s.Type != "number" && !strings.HasPrefix(s.Type, "int") {
			value = quote(value)
		}
		values = append(values, value)
	}
	if s.IsList {
		return s.Name + " = [" + strings.Join(values, ", ") + "]\n"
	}
	return s.Name + " = " + values[0] + "\n"
}

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`)

func quote(text string) string { return `"` + escapes.Replace(text) + `"` }
