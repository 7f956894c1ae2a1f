package process

import (
	"os"
	"path"
	"strconv"
	"strings"
)

// Executables returns the names of the files that the members run, without their directories.
func (p *Process) Executables() (names []string) {
	for _, pid := range p.members.List() {
		if name := executableOf(pid); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// Names returns those of the members, as ps shows them. A member that BusyBox runs has the name of its command.
func (p *Process) Names() (names []string) {
	for _, pid := range p.members.List() {
		names = append(names, strings.TrimSpace(string(readProc(pid, "comm"))))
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
