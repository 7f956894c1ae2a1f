package process

import (
	"os"
	"path"
	"strconv"
)

// Executables returns the names of the files that the members run, without their directories.
func (p *Process) Executables() (names []string) {
	for _, pid := range p.members.list() {
		if name := executableOf(pid); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// executableOf returns "" if the process has ended, or does not say.
func executableOf(pid int) string {
	file, err := os.Readlink("/proc/" + strconv.Itoa(pid) + "/exe")
	if err != nil {
		return ""
	}
	return path.Base(file)
}
