package process

import (
	"syscall"
)

// DeletedBytes returns how much of a directory's disk is taken by files that have no name, and that the members have open.
func (p *Process) DeletedBytes(dir string) (bytes int64) {
	var disk syscall.Statfs_t
	if syscall.Statfs(dir, &disk) != nil {
		return 0
	}
	counted := make(map[uint64]bool) // by inode
	for descriptor := range p.descriptors {
		file, isDeleted := deletedOn(&disk, descriptor)
		if isDeleted && !counted[file.Ino] {
			counted[file.Ino] = true
			bytes += file.Blocks * 512
		}
	}
	return bytes
}

// deletedOn tells the disk by its size, because the files of an overlay have a device of their own.
func deletedOn(disk *syscall.Statfs_t, path string) (file syscall.Stat_t, isDeleted bool) {
	if syscall.Stat(path, &file) != nil || file.Nlink > 0 || file.Mode&syscall.S_IFMT != syscall.S_IFREG {
		return file, false
	}
	var own syscall.Statfs_t
	return file, syscall.Statfs(path, &own) == nil && own.Blocks == disk.Blocks
}
