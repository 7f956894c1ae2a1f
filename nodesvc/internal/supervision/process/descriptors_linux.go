package process

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// descriptors yields the links in /proc of the members' open files.
func (p *Process) descriptors(yield func(link string) bool) {
	for _, pid := range p.members.List() {
		dir := "/proc/" + strconv.Itoa(pid) + "/fd/"
		entries, _ := os.ReadDir(dir) // the process may have ended
		for _, entry := range entries {
			if !yield(dir + entry.Name()) {
				return
			}
		}
	}
}

// OpenFlags returns O_WRONLY or O_RDWR, and O_APPEND, if members can write to the regular file with an inode. Their descriptors count
// together.
func (p *Process) OpenFlags(inode uint64) (flags int, isKnown bool) {
	for descriptor := range p.descriptors {
		var file syscall.Stat_t
		if syscall.Stat(descriptor, &file) != nil || file.Ino != inode || file.Mode&syscall.S_IFMT != syscall.S_IFREG {
			continue
		}
		info, _ := os.ReadFile(strings.Replace(descriptor, "/fd/", "/fdinfo/", 1)) // it may just have been closed
		own, _ := strconv.ParseInt(append(fieldOf(info, "flags"), "0")[0], 8, 64)
		if own&syscall.O_ACCMODE != syscall.O_RDONLY {
			flags |= int(own) & (syscall.O_ACCMODE | syscall.O_APPEND)
		}
	}
	if flags&os.O_RDWR != 0 {
		flags &^= os.O_WRONLY
	}
	return flags, flags != 0
}

// HasMember reports whether a member has an id in its own namespace.
func (p *Process) HasMember(id int) bool {
	return slices.ContainsFunc(p.members.List(), func(pid int) bool {
		ids := fieldOf(readProc(pid, "status"), "NSpid")
		return len(ids) > 0 && ids[len(ids)-1] == strconv.Itoa(id)
	})
}
