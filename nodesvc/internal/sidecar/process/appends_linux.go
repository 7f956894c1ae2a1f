package process

import (
	"errors"
	"io/fs"
	"strconv"
	"syscall"
)

// OnlyAppends reports whether members have a file open for writing, and all of these descriptors have O_APPEND. mayMap says that one of
// them can also read, which allows a mapping. Such a mapping changes the file's time of access.
func (p *Process) OnlyAppends(file fs.FileInfo) (isSo, mayMap bool) {
	for _, pid := range p.members.list() {
		all, areKnown := flagsOfDescriptors(pid, file.Sys().(*syscall.Stat_t))
		if !areKnown {
			return false, false
		}
		for _, flags := range all {
			access := flags & syscall.O_ACCMODE
			if access == syscall.O_RDONLY {
				continue
			}
			mapsUnseen := access == syscall.O_RDWR && flags&syscall.O_NOATIME != 0
			if flags&syscall.O_APPEND == 0 || mapsUnseen {
				return false, false
			}
			isSo = true
			mayMap = mayMap || access == syscall.O_RDWR
		}
	}
	return isSo, mayMap
}

// flagsOfDescriptors returns the flags of each descriptor that a process has of a file.
func flagsOfDescriptors(pid int, file *syscall.Stat_t) (all []uint64, areKnown bool) {
	dir := "/proc/" + strconv.Itoa(pid) + "/fd/"
	names, err := namesIn(dir)
	if err != nil {
		return nil, errors.Is(err, fs.ErrNotExist)
	}
	for _, name := range names {
		var open syscall.Stat_t
		err := syscall.Stat(dir+name, &open)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, false
		}
		if err != nil || open.Ino != file.Ino || open.Dev != file.Dev {
			continue
		}
		field := append(fieldOf(readProc(pid, "fdinfo/"+name), "flags"), "")
		flags, err := strconv.ParseUint(field[0], 8, 32)
		if err != nil {
			return nil, false
		}
		all = append(all, flags)
	}
	return all, true
}
