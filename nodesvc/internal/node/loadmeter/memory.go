package loadmeter

import (
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
)

var system = os.DirFS("/")

// Memory returns how many bytes the process can have, and how many of them are available: of the machine, or of the cgroup (version 2)
// with the least room. Both are 0 if that is not known, as on other systems than Linux.
//
// It does not use prometheus/procfs, which reads no limits of cgroups, and which a service on the SDK must not get.
func Memory() (total, free uint64) { return memory(system) }

func memory(root fs.FS) (total, free uint64) {
	read := func(name ...string) string {
		text, _ := fs.ReadFile(root, path.Join(name...)) // what is missing counts as 0
		return string(text)
	}
	if machine := read("proc/meminfo"); strings.Contains(machine, "MemAvailable:") {
		total, free = field(machine, "MemTotal:")<<10, field(machine, "MemAvailable:")<<10
	}
	_, own, _ := strings.Cut("\n"+read("proc/self/cgroup"), "\n0::")
	own, _, _ = strings.Cut(own, "\n")
	for group := path.Clean("/" + own); ; group = path.Dir(group) {
		if limit := number(read("sys/fs/cgroup", group, "memory.max")); limit > 0 {
			stats, used := read("sys/fs/cgroup", group, "memory.stat"), number(read("sys/fs/cgroup", group, "memory.current"))
			cached := field(stats, "active_file") + field(stats, "inactive_file") + field(stats, "slab_reclaimable")
			used -= min(used, cached) // the kernel can drop cached files, and their names and inodes
			if room := limit - min(limit, used); total == 0 || room < free {
				total, free = limit, room
			}
		}
		if group == "/" {
			return total, free
		}
	}
}

// field returns the number after a name at the start of a line.
func field(text, name string) uint64 {
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == name {
			return number(words[1])
		}
	}
	return 0
}

// number returns 0 for other texts, such as "max".
func number(text string) uint64 {
	value, _ := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	return value
}
