package process

import (
	"os"
	"strconv"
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

// OnlyWrites reports whether a member has opened the file with an inode for writing, and not for reading.
func (p *Process) OnlyWrites(inode uint64) bool {
	for descriptor := range p.descriptors {
		var link, file syscall.Stat_t
		isWriteOnly := syscall.Lstat(descriptor, &link) == nil && link.Mode&0o600 == 0o200
		if isWriteOnly && syscall.Stat(descriptor, &file) == nil && file.Ino == inode {
			return true
		}
	}
	return false
}
