package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// resolved has the defaults of a node that depend on its machine.
type resolved struct {
	confines bool
	shared   []string
}

// Programs in a sandbox see the first directories anyway, and get their own of the others. None of the last may be shared as a whole.
var (
	systemDirectories = strings.Fields("/bin /etc /lib /lib32 /lib64 /opt /sbin /sys /usr /data /dev /proc /run /var/lib/stead")
	commonDirectories = strings.Fields("/ /home /root /tmp /var /var/lib /var/tmp")
)

// NamedPaths returns the absolute paths in the command that an isolated program would not see. Some may be no files, but parts of URLs.
func NamedPaths(s *spec.Spec) (paths []string) {
	node := s.Sections[spec.Node]
	if !node.IsOn("per-key") || !node.IsOn("sandbox") && node.Get("confine") == "false" {
		return nil
	}
	for _, word := range s.Command[min(1, len(s.Command)):] {
		if _, value, isFlag := strings.Cut(word, "="); isFlag && !path.IsAbs(word) {
			word = value
		}
		named := path.Clean(word)
		contains := func(directory string) bool { return strings.HasPrefix(named+"/", path.Clean(directory)+"/") }
		if path.IsAbs(named) && !strings.ContainsAny(named, "{\n") && !slices.Contains(slices.Concat(commonDirectories, paths), named) &&
			!slices.ContainsFunc(slices.Concat(systemDirectories, node.Find("shared").Values), contains) {
			paths = append(paths, named)
		}
	}
	return paths
}

// resolve returns the defaults of a machine's node.
func (in *Input) resolve(m spec.Machine) resolved {
	isMissing := func(named string) bool { return !in.Facts[m.Name].has("named", named) }
	return resolved{confines: in.confines(m), shared: slices.DeleteFunc(NamedPaths(in.Spec), isMissing)}
}

// confines reports whether a machine confines its programs. Those of a new cluster get networks of their own instead. An existing cluster
// keeps what it has, also on new machines, because either change would cut programs off from addresses that they now reach.
func (in *Input) confines(m spec.Machine) bool {
	node := in.Sections[spec.Node]
	switch {
	case node.Has("confine"):
		return node.IsOn("confine")
	case node.IsOn("more-ports") || in.onlyConfinementLimitsPorts():
		return true
	case in.confined(m) != "":
		return in.confined(m) == "true"
	case node.IsOn("own-network"):
		return false
	case !in.WasFounded:
		return node.IsOn("sandbox") && node.Get("own-network") == "false" && in.Facts[m.Name].canConfine()
	}
	isOff := slices.ContainsFunc(in.all(), func(other spec.Machine) bool { return in.confined(other) == "false" })
	return !isOff && (in.Facts[m.Name].canConfine() || node.Has("allow-port"))
}

// confined returns the value of confine with which a machine was set up, or "".
func (in *Input) confined(m spec.Machine) string {
	if in.IsAdded() { // only its settings decide
		return ""
	}
	if f := in.Facts[m.Name]; f != nil && f.get("confine") != "" {
		return f.get("confine")
	}
	return in.Applied[confineOn(m.Name)].Value
}

// onlyConfinementLimitsPorts reports whether allow-port is set for programs that are known to have no network of their own.
func (in *Input) onlyConfinementLimitsPorts() bool {
	node := in.Sections[spec.Node]
	isEarlier := in.Cluster != nil && len(in.Cluster.NodeList.Nodes) > 0 && !in.isolatesByDefault()
	isDeclined := node.Get("own-network") == "false" || node.IsOn("no-isolation")
	return node.Has("allow-port") && !node.IsOn("own-network") && (isEarlier || isDeclined)
}
