package spec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/routetable"
)

const serviceExample = `[services.NAME], and below it routes = ["example.com/shop"]`

// Ports that the setting port may name. Each service has that port and the next two, and the ephemeral ports begin above them.
const (
	portMin = 1024
	// Limit (cluster): the highest port of a service in stead.toml.
	portMax = 32765
)

// settingsOfAdded are the flags of stead control that an added service has for itself.
var settingsOfAdded = strings.Fields("state slots keys no-key replicas min-in-sync on-last-copy cache")

// IsAdded reports whether the service is from a table [services.NAME].
func (s *Spec) IsAdded() bool { return s.Name != "" }

// Services returns the first service, and then the added ones.
func (s *Spec) Services() []*Spec { return append([]*Spec{s}, s.Added...) }

// IsStatic reports whether the nodes are servers that stead setup does not run.
func (s *Spec) IsStatic() bool { return s.Sections[Service].Has("nodes") }

// IsStateless reports whether the service has no keys.
func (s *Spec) IsStateless() bool { return s.Sections[Service].IsOn("stateless") }

// NodeMachines returns the machines that run a node of the service.
func (s *Spec) NodeMachines() []Machine {
	if s.IsStatic() || s.isOmitted {
		return nil
	}
	only := s.Sections[Service].Find("machines")
	return slices.DeleteFunc(slices.Clone(s.Machines), func(m Machine) bool { return only.Name != "" && !slices.Contains(only.Values, m.Name) })
}

// Routes returns the service's routes as the cluster spells them, and whether the file names them.
func (s *Spec) Routes() (routes []string, areNamed bool) {
	routes, _ = routetable.ParseAll(s.Sections[Service].Find("routes").Values) // Check reports invalid ones
	return routes, s.Sections[Service].Has("routes")
}

// Label returns a setting with its table, as in "[node] idle".
func (s *Spec) Label(section, setting string) string {
	switch {
	case s.IsAdded() && (section == Image || section == Archive):
		section = "services." + s.Name + "." + section
	case s.IsAdded():
		section = "services." + s.Name
	case section == Service && setting == "routes":
		section = Control
	case section == Service:
		section = Node
	}
	return "[" + section + "] " + setting
}

// Title returns the name of the service in messages.
func (s *Spec) Title() string {
	if s.IsAdded() {
		return "[services." + s.Name + "]"
	}
	return "the first service"
}

// sectionOf returns the section to which a setting belongs that the file has in a table.
func (s *Spec) sectionOf(table, setting string) string {
	switch {
	case table == Control && setting == "routes", table == Node && setting == "machines":
		return Service
	case table != Service:
		return table
	case serviceCommand().Flags.Lookup(setting) != nil:
		return Service
	case slices.Contains(settingsOfAdded, setting):
		return Control
	}
	return Node
}

// readService reads a table [services.NAME].
func (p *parser) readService(table entry) error {
	if _, isTable := table.value.(map[string]any); !isTable {
		return Mistake(table.line, "%q is no service: write %s", api.Truncate(table.name), serviceExample)
	}
	if problem := api.ValidateAddedName(table.name); problem != nil {
		return Mistake(table.line, "the name of a service: %s", problem.Detail)
	}
	if len(p.Added)+1 == api.ServicesMax {
		return Mistake(table.line, "a cluster has at most %d services, including the first", api.ServicesMax)
	}
	added := &Spec{Name: table.name, Line: table.line, Sections: map[string]Section{}}
	p.Added = append(p.Added, added)
	for _, e := range table.below {
		section, settings := Service, []entry{e}
		if _, isTable := e.value.(map[string]any); isTable && (e.name == Image || e.name == Archive) {
			section, settings = e.name, e.below
		} else if isTable {
			return Mistake(e.line, "a service has only the tables [services.%s.%s] and [services.%[1]s.%[3]s]: write its other settings below %[4]s",
				added.Name, Image, Archive, added.Title())
		}
		for _, setting := range settings {
			if err := added.readSetting(section, setting); err != nil {
				return Mistake(setting.line, "%w", err)
			}
		}
	}
	return nil
}

// serviceCommand checks the section Service, whose settings are flags of no command.
func serviceCommand() Command {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	routes, port := flags.StringSlice("routes", nil, ""), flags.Int("port", portMin, "")
	flags.StringSlice("machines", nil, "")
	flags.StringArray("nodes", nil, "")
	flags.Bool("stateless", false, "")
	return Command{Flags: flags, Validate: func() error {
		if _, problem := routetable.ParseAll(*routes); problem != nil {
			return errors.New(problem.Detail)
		}
		if *port < portMin || *port > portMax {
			return fmt.Errorf("port is not from %d to %d", portMin, portMax)
		}
		return nil
	}}
}

// checkService checks the section Service against the others.
func (s *Spec) checkService() error {
	own, control := s.Sections[Service], s.Sections[Control]
	machines := own.Find("machines")
	for _, name := range machines.Values {
		if !Includes(s.Machines, name) {
			return Mistake(machines.Line, "machines: %q is not below [machines]", api.Truncate(name))
		}
	}
	switch {
	case machines.Name != "" && len(machines.Values) == 0:
		return Mistake(machines.Line, "machines names no machine; without that line, the service runs on all")
	case s.IsStatic() && (len(s.Command) > 0 || own.Has("machines") || own.Has("port")):
		return Mistake(own.Find("nodes").Line, "nodes lists servers that you run yourself, so it does not go with command, machines or port")
	case s.IsStatic() && s.State() != api.StateNone:
		return Mistake(control.Find("state").Line, `static nodes need state = "none": Stead cannot move the state of servers that it does not run`)
	case s.IsStateless() && len(control) > 0:
		return Mistake(control[0].Line, "a stateless service has no setting %s", control[0].Name)
	case s.IsAdded() && (s.IsStateless() || control.IsOn("cache")) && !s.IsStatic() && s.Kind() != api.KindPlain:
		return Mistake(s.Line, `%s keeps no state, so it needs nodes = ["HOST:PORT"], or a command without per-key, sqlite, memory-state or hooks`, s.Title())
	case s.isOmitted && len(s.Sections[Archive]) > 0:
		return Mistake(s.Sections[Archive][0].Line, "[archive] is for the first service, which has no [node]: write [services.NAME.archive]")
	}
	return nil
}

// checkClaims refuses a name, a route or an archive that two services have.
func (s *Spec) checkClaims() error {
	owners := map[string]*Spec{}
	for _, service := range s.Services() {
		url := service.Sections[Archive].Find("url")
		claims := []Setting{{Name: "the name", Values: []string{cmp.Or(service.Name, s.Sections[Control].Get("service"), "default")}, Line: service.Line}}
		routes, _ := service.Routes()
		claims = append(claims, Setting{Name: "the route", Values: routes, Line: service.Sections[Service].Find("routes").Line})
		if url.Name != "" {
			claims = append(claims, Setting{Name: "the archive", Values: []string{strings.TrimRight(url.Get(), "/")}, Line: url.Line})
		}
		for _, claim := range claims {
			for _, value := range claim.Values {
				what := claim.Name + " " + value
				if owner := owners[what]; owner != nil {
					return Mistake(claim.Line, "%s has %s already", owner.Title(), what)
				}
				owners[what] = service
			}
		}
	}
	return nil
}
