package dbdisk

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// networkFileSystems are those whose locks or shared memory do not reach other machines.
var networkFileSystems = map[int64]string{
	unix.NFS_SUPER_MAGIC:  "NFS",
	unix.SMB_SUPER_MAGIC:  "SMB",
	unix.CIFS_SUPER_MAGIC: "SMB",
	unix.SMB2_SUPER_MAGIC: "SMB",
	unix.AFS_SUPER_MAGIC:  "AFS",
	unix.CEPH_SUPER_MAGIC: "CephFS",
	unix.CODA_SUPER_MAGIC: "Coda",
	unix.NCP_SUPER_MAGIC:  "NCP",
	unix.V9FS_MAGIC:       "9P",
	0x0bd00bd0:            "Lustre",
	0x7461636f:            "OCFS2",
	0x01161970:            "GFS2",
}

// CheckFileSystem returns an error if a file or directory is on a network file system.
func CheckFileSystem(file *os.File) error {
	var s unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &s); err != nil {
		return err
	}
	if name := networkFileSystems[int64(uint32(s.Type))]; name != "" {
		return fmt.Errorf("%w: it is on a network file system (%s); put it on a local disk", dbformat.ErrUnsupported, name)
	}
	return nil
}
