package plan

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// ofService and its name follow the name of an added service's variable or key.
const ofService = " of "

// wish is a setting as the directory has it.
type wish struct {
	value string
	file  string // beside stead.toml, that has the value; empty: none
	line  int    // in stead.toml
}

func (in *Input) wishes() map[string]wish {
	wishes := map[string]wish{}
	for _, service := range in.WithAdded() {
		maps.Copy(wishes, service.serviceWishes())
	}
	for _, m := range in.Machines {
		wishes["machine "+m.Name] = wish{value: strings.TrimSpace(m.Address + " " + m.Zone), file: spec.FileName}
		wishes[packageFor(in.Facts[m.Name])] = wish{value: shortDigest(in.Packages[m.Name].Digest)}
		if in.Sections[spec.Node].IsOn("per-key") {
			resolved := in.resolve(m)
			wishes[confineOn(m.Name)] = wish{value: strconv.FormatBool(resolved.confines)}
			wishes["shared on "+m.Name] = wish{value: strings.Join(resolved.shared, ",")}
		}
	}
	return wishes
}

func (l *Layout) serviceWishes() map[string]wish {
	wishes := l.variableWishes(l.Variables)
	if l.IsAdded() {
		wishes[serviceWish+l.Name] = wish{value: shortDigest(l.Name), file: spec.FileName}
	}
	if len(l.Command) > 0 {
		wishes[l.Label(spec.Node, "command")] = wish{fmt.Sprintf("%q", l.Command), spec.FileName, l.CommandLine}
	}
	for name, section := range l.Sections {
		for _, s := range section {
			w := wish{cmp.Or(s.Get(), `""`), spec.FileName, s.Line}
			if s.IsCopied {
				w = wish{shortDigest(l.Copies[s.Get()]), s.Get(), s.Line}
			}
			wishes[l.Label(name, s.Name)] = w
		}
	}
	if l.ArchiveKey != "" {
		wishes[l.own("archive.key")] = wish{value: shortDigest(l.ArchiveKey), file: secretsDir + l.SecretName("archive.key")}
	}
	return wishes
}

// own returns a name with that of the service, unless it is the first.
func (l *Layout) own(name string) string { return strings.TrimSuffix(name+ofService+l.Name, ofService) }

func confineOn(machine string) string { return "confine on " + machine }

func packageFor(f *Facts) string { return "package for " + f.Architecture() }

func (l *Layout) variableWishes(text string) map[string]wish {
	wishes := map[string]wish{}
	variables, _ := ParseVariables(text)
	for name, value := range variables {
		wishes[l.own("variable "+name)] = wish{value: shortDigest(value), file: l.VariablesFile()}
	}
	return wishes
}
