package plan

import (
	"cmp"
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

// resolve confines programs where the kernel can, but keeps what a machine has: programs that are confined lose their outgoing connections.
// So a new machine does not confine them either if another does not.
func (in *Input) resolve(m spec.Machine) resolved {
	f, node := in.Facts[m.Name], in.Sections[spec.Node]
	had := func(m spec.Machine) string {
		if f := in.Facts[m.Name]; f != nil && f.get("confine") != "" {
			return f.get("confine")
		}
		return in.Applied[confineOn(m.Name)].Value
	}
	r := resolved{shared: slices.DeleteFunc(NamedPaths(in.Spec), func(named string) bool { return !f.has("named", named) })}
	needsLandlock := node.Has("allow-port") && !node.IsOn("own-network")
	switch choice := cmp.Or(node.Get("confine"), had(m)); {
	case !node.Has("confine") && (needsLandlock || node.IsOn("more-ports")):
		r.confines = true
	case choice != "":
		r.confines = choice == "true"
	default:
		r.confines = f.canConfine() && !slices.ContainsFunc(in.all(), func(other spec.Machine) bool { return had(other) == "false" })
	}
	return r
}
