package spec

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
)

// Command is what a section configures.
type Command struct {
	Name     string // such as "stead proxy"
	Flags    *pflag.FlagSet
	Validate func() error // of the flags that are set, without I/O
}

// reserved are the flags that the setup sets itself, or that would open or break the cluster. "" stands for all sections.
var reserved = map[string]string{
	"":      "id name data-dir control advertise insecure tls-dir tls-cert tls-key tls-ca seal-key stop-timeout log-format",
	Control: "listen raft-listen raft-advertise join expect",
	Node:    "listen replace archive-key-file try-first",
	Proxy:   "config insecure-clients",
}

func isReserved(section, flag string) bool {
	return slices.Contains(strings.Fields(reserved[""]+" "+reserved[section]), flag)
}

// Check checks the settings of all services against the flags of their commands, and completes them. commandOf returns new flags at each call.
func (s *Spec) Check(commandOf func(service *Spec, section string) Command) error {
	for _, service := range s.Services() {
		if err := service.checkSections(func(section string) Command { return commandOf(service, section) }); err != nil {
			return err
		}
		if err := cmp.Or(service.checkService(), service.checkSecrets(s), service.checkTogether()); err != nil {
			return err
		}
	}
	return s.checkClaims()
}

func (s *Spec) checkSections(commandOf func(section string) Command) error {
	if node := s.Sections[Node]; node.IsOn("per-key") {
		s.Sections[Node] = node.WithDefault("sandbox", "true")
	}
	err := s.checkSection(Service, serviceCommand(), commandOf)
	for _, name := range sectionNames {
		if err == nil {
			err = s.checkSection(name, commandOf(name), commandOf)
		}
	}
	return err
}

func (s *Spec) checkSection(name string, command Command, commandOf func(section string) Command) error {
	var invalid error
	line := 0 // since which the section has had that mistake
	for i := range s.Sections[name] {
		setting := &s.Sections[name][i]
		if isReserved(name, setting.Name) || s.IsAdded() && setting.Name == "service" {
			return Mistake(setting.Line, "%s cannot be set: stead setup decides it", setting.Name)
		}
		if command.Flags.Lookup(setting.Name) == nil {
			return Mistake(setting.Line, "%s has no flag --%s%s", command.Name, api.Truncate(setting.Name), s.elsewhere(setting.Name, commandOf))
		}
		if err := setting.set(command.Flags, name); err != nil {
			return Mistake(setting.Line, "%s: %w", setting.Name, err)
		}
		if err := command.Validate(); fmt.Sprint(err) != fmt.Sprint(invalid) {
			invalid, line = err, setting.Line
		}
	}
	if invalid != nil {
		return Mistake(line, "%w", invalid)
	}
	return nil
}

// elsewhere says which section has a flag.
func (s *Spec) elsewhere(flag string, commandOf func(string) Command) string {
	for _, name := range sectionNames {
		switch {
		case commandOf(name).Flags.Lookup(flag) == nil:
		case name == Image || name == Archive:
			return "; it belongs below " + strings.TrimSpace(s.Label(name, ""))
		default:
			return "; it belongs below [" + name + "]"
		}
	}
	switch {
	case flag == "route":
		return `; write routes = ["HOST/PATH"]`
	case flag == "routes":
		return "; it belongs below [control] or [services.NAME]"
	case serviceCommand().Flags.Lookup(flag) != nil:
		return "; it belongs below [services.NAME]"
	}
	return ""
}

// set sets the flag, and takes over how the flag spells the setting.
func (s *Setting) set(flags *pflag.FlagSet, section string) error {
	flag := flags.Lookup(s.Name)
	list, isList := flag.Value.(pflag.SliceValue)
	if s.IsList && !isList {
		return errors.New("it has one value, not a list")
	}
	for _, value := range s.Values {
		if err := flags.Set(s.Name, value); err != nil {
			return fmt.Errorf("%q is no valid %s: %w", api.Truncate(value), flag.Value.Type(), errors.Unwrap(err))
		}
	}
	s.Name, s.Type, s.IsList = flag.Name, flag.Value.Type(), isList
	if isList && flag.Changed {
		s.Values = list.GetSlice()
	} else if s.Type == "bool" || s.Type == "int" {
		s.Values = []string{flag.Value.String()}
	}
	what, _ := pflag.UnquoteUsage(flag)
	for _, value := range s.Values {
		switch isRelative := value != "" && !path.IsAbs(value); {
		case s.Type == "stringSlice" && strings.ContainsAny(value, `,"`):
			return errors.New("its values cannot have commas or double quotes")
		case section == Proxy && (strings.Contains(value, "\n") || strings.Contains(value, `"`) && strings.Contains(value, "'")):
			return errors.New("a proxy's setting has one line, and at most one kind of quotes")
		case section == Image: // its paths are in the image
		case s.Name == "error-pages" && value == "builtin":
		case isRelative && (what == "directory" || s.Name == "shared" || s.Name == "access-log-file"):
			return fmt.Errorf("%q must be an absolute path on the machines", api.Truncate(value))
		case isRelative && what == "file":
			s.IsCopied = true
		}
	}
	return checkText(s.Values...)
}

// checkSecrets refuses secrets of the cluster's members and proxies that the service's tenants could read.
func (s *Spec) checkSecrets(cluster *Spec) error {
	node := s.Sections[Node]
	for _, setting := range slices.Concat(cluster.Sections[Control], cluster.Sections[Proxy]) {
		isSecret := slices.Contains([]string{"client-tls-key", "token-file", "webhook-key-file"}, setting.Name)
		if isSecret && node.IsOn("per-key") && path.IsAbs(setting.Values[0]) && !strings.HasPrefix(path.Clean(setting.Values[0]), "/etc/stead/") {
			return Mistake(setting.Line, "tenants' programs could read %s: name a file on this computer, or one in /etc/stead/private", setting.Name)
		}
	}
	return nil
}

// checkTogether checks what concerns several sections.
func (s *Spec) checkTogether() error {
	control, node, image, archive := s.Sections[Control], s.Sections[Node], s.Sections[Image], s.Sections[Archive]
	for _, setting := range []Setting{node.Find("admin-listen"), s.Sections[Proxy].Find("admin-listen")} {
		port, isPort := strings.CutPrefix(setting.Get(), ":")
		if number, err := strconv.ParseUint(port, 10, 16); setting.Name != "" && (!isPort || err != nil || number == 0) {
			return Mistake(setting.Line, `admin-listen is only a port, such as ":8082": stead setup decides the address`)
		}
	}
	replicas, _ := s.Replicas(api.Settings{})
	table := strings.TrimSpace(s.Label(Node, ""))
	switch kind := s.Kind(); {
	case len(image) > 0 && !(node.IsOn("per-key") && node.IsOn("allow-deploy") && node.IsOn("sandbox")):
		return Mistake(image[0].Line, "an image needs per-key, allow-deploy and sandbox below %s", table)
	case s.HasSidecar() && len(s.Command) == 0 && !node.IsOn("allow-deploy"):
		return Mistake(node.Find("per-key").Line, "without a command, per-key needs allow-deploy: the cluster then only runs releases")
	case kind.Validate() != nil:
		return Mistake(node[0].Line, "a node cannot run with %s: docs/services/README.md lists the modes", kind)
	case !s.IsStatic() && !kind.RunsWith(s.State()):
		return Mistake(control.Find("state").Line, "state %s does not fit %s", s.State(), kind.Describe())
	case api.Groups(control.Number("groups")).CheckKind(kind) != nil:
		return Mistake(control.Find("groups").Line, "groups needs per-key or sqlite below %s", table)
	case replicas > max(1, len(s.NodeMachines())):
		return Mistake(control.Find("replicas").Line, "%d replicas need as many machines", replicas)
	case control.Number("min-in-sync") > replicas:
		return Mistake(control.Find("min-in-sync").Line, "min-in-sync is above the number of replicas, %d", replicas)
	case len(archive) > 0 && s.State() != api.StateManaged:
		return Mistake(archive[0].Line, "an archive needs replicated state: per-key, sqlite or memory-state")
	case len(archive) == 0 && node.Has("archive-credentials-file"):
		return Mistake(node.Find("archive-credentials-file").Line, "archive-credentials-file needs an archive")
	case strings.HasPrefix(archive.Get("url"), "s3:") && !node.Has("archive-credentials-file") && !node.IsOn("archive-metadata-credentials"):
		return Mistake(archive.Find("url").Line, `a bucket needs archive-credentials-file = "FILE" or archive-metadata-credentials = true below %s`, table)
	}
	return checkText(s.Command...)
}
