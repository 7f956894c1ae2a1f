// Package spec reads, checks and writes the text of stead.toml. It does no I/O. Settings are flags of Stead's commands, so the caller
// says which exist.
package spec

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// FileName is the name of the file that describes a cluster.
const FileName = "stead.toml"

// Limits of the file.
const (
	SizeMax = 64 << 10 // bytes
	// Limit (cluster): the machines in stead.toml.
	MachinesMax = 50
)

// Names of the sections with settings.
const (
	Control = "control"
	Node    = "node"
	Proxy   = "proxy"
	Archive = "archive"
	Image   = "image"
	// Service has the settings that are no flags, such as routes and machines. The file has them in the tables of their service.
	Service = "services"
)

// sectionNames has them in the order of a new file.
var sectionNames = []string{Control, Node, Image, Proxy, Archive}

// Spec describes a cluster with its first service, or an added service.
type Spec struct {
	Package     string // the path of a .deb or a binary, in which {arch} is a machine's architecture; empty: the running binary
	Machines    []Machine
	Command     []string // of the service; see HasSidecar
	CommandLine int      // in the file
	Sections    map[string]Section
	Added       []*Spec // by name; they have the same Machines, and no section Proxy
	Name        string  // of an added service; empty for the first
	Line        int     // of an added service's table
	isOmitted   bool    // the file has added services and no [node], so the first service has no nodes
}

// Setting is a flag and its value.
type Setting struct {
	Name   string
	Values []string // one, unless IsList
	IsList bool
	Line   int // 0 if it is not from a file

	// Check fills these in.
	Type     string // as pflag calls it
	IsCopied bool   // the value names a file beside stead.toml, of which the machines get a copy
}

// Get returns the values, separated by commas.
func (s Setting) Get() string { return strings.Join(s.Values, ",") }

// Section has the flags of one command.
type Section []Setting

// Find returns a setting. It has no name if the section lacks it.
func (s Section) Find(name string) Setting {
	if i := slices.IndexFunc(s, func(setting Setting) bool { return setting.Name == name }); i >= 0 {
		return s[i]
	}
	return Setting{}
}

// Has reports whether the section has a setting.
func (s Section) Has(name string) bool { return s.Find(name).Name != "" }

// Get returns the values of a setting, separated by commas.
func (s Section) Get(name string) string { return s.Find(name).Get() }

// IsOn reports whether a setting is true.
func (s Section) IsOn(name string) bool { return s.Get(name) == "true" }

// Number returns a setting that is a number, or 0.
func (s Section) Number(name string) int {
	number, _ := strconv.Atoi(s.Get(name))
	return number
}

// WithDefault returns the section with a further setting, unless it has one of that name.
func (s Section) WithDefault(name, value string) Section {
	if s.Has(name) {
		return s
	}
	return append(slices.Clip(s), Setting{Name: name, Values: []string{value}})
}

// HasSidecar reports whether the nodes run a service. Otherwise they are key-value nodes.
func (s *Spec) HasSidecar() bool { return len(s.Command) > 0 || s.Sections[Node].IsOn("per-key") }

// Kind returns the kind of the nodes.
func (s *Spec) Kind() api.Kind {
	node := s.Sections[Node]
	var parts []string
	for _, name := range []string{"per-key", "sandbox", "sqlite", "files", "memory-state", "hooks"} {
		if value := node.Get(name); value != "" && value != "false" {
			parts = append(parts, strings.TrimSuffix(name, "-state"))
		}
	}
	idle, _ := time.ParseDuration(node.Get("move-when-idle")) // Check reports what is no duration
	switch {
	case !s.HasSidecar():
		return api.KindKV
	case len(parts) == 0 && idle != 0:
		return api.KindRooms
	case len(parts) == 0:
		return api.KindPlain
	}
	return api.Kind(strings.Join(parts, "+"))
}

// State returns the cluster's mode.
func (s *Spec) State() api.State {
	switch control := s.Sections[Control]; {
	case control.Has("state"):
		return api.State(control.Get("state"))
	case s.Kind() == api.KindPlain, s.IsStatic():
		return api.StateNone
	case s.Kind() == api.KindHooks, s.Kind() == api.KindRooms:
		return api.StateHooks
	}
	return api.StateManaged
}

// Replicas returns the number of replicas that a cluster with some settings is to have, and whether it follows the nodes by itself. The
// settings of a new cluster are zero. In a cluster whose number is fixed, it is at least two, as far as there are machines.
func (s *Spec) Replicas(now api.Settings) (replicas int, isAuto bool) {
	control, machines := s.Sections[Control], max(1, len(s.NodeMachines()))
	switch {
	case control.Has("replicas") && control.Get("replicas") != Auto:
		return control.Number("replicas"), false
	case s.State() != api.StateManaged:
		return 1, false
	case control.Has("replicas") || now.AutoReplicas || now.State == "":
		return min(machines, api.ReplicasMax), true
	}
	return min(max(now.Replicas, 2), machines), false
}

// Auto is the value of replicas and min-in-sync with which they follow the nodes.
const Auto = "auto"

// Founders returns the machines that run the members of a new cluster. Two members would stop if either failed.
func (s *Spec) Founders() []Machine {
	if len(s.Machines) < 3 {
		return s.Machines[:1]
	}
	return s.Machines[:3]
}

// Mistake returns an error that names a line of the file, unless that is 0.
func Mistake(line int, format string, args ...any) error {
	if line == 0 {
		return fmt.Errorf(format, args...)
	}
	return fmt.Errorf("%s:%d: %w", FileName, line, fmt.Errorf(format, args...))
}
