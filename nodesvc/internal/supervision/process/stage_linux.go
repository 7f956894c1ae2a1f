package process

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

// stage is a mount namespace in which OtherUser reaches the paths of an Isolation, and nothing else that is closed to other users.
//
// The program's own directories are ID-mapped mounts, in which root's files are those of OtherUser. So all files on the disk stay root's,
// and the sidecar never changes an owner. An empty directory covers each one on the way that OtherUser cannot enter, such as /root.
type stage struct {
	grafts  map[string]*graft // by path
	private map[string]bool   // directories that the program must be able to list, and cannot
	made    map[string]bool   // directories that exist only in this namespace
}

// graft is a file, directory or link that the stage has also below a cover.
type graft struct {
	target   string // of a link
	isMapped bool   // root's files in it are those of OtherUser
	tree     *os.File
}

// idMapping returns a user namespace that maps root to OtherUser. It keeps other groups, which a directory may pass on to its files.
var idMapping = sync.OnceValues(func() (*os.File, error) {
	root := syscall.SysProcIDMap{ContainerID: 0, HostID: OtherUser, Size: 1}
	below := syscall.SysProcIDMap{ContainerID: 1, HostID: 1, Size: OtherUser - 1}
	above := syscall.SysProcIDMap{ContainerID: OtherUser + 1, HostID: OtherUser + 1, Size: math.MaxInt32 - OtherUser}
	holder := &exec.Cmd{Path: self, Args: []string{reaper.Name}, SysProcAttr: &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER, UidMappings: []syscall.SysProcIDMap{root}, GidMappings: []syscall.SysProcIDMap{root, below, above},
	}}
	if err := holder.Start(); err != nil {
		return nil, err
	}
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/user", holder.Process.Pid)) // a zombie still has it
	return namespace, errors.Join(err, holder.Wait())
})

// enterStage moves this thread into a new stage. ids is the result of idMapping.
func (i Isolation) enterStage(ids *os.File) error {
	s, workingDir := i.stage(), realPaths(".")
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("cannot make a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("cannot separate the mounts from the machine's: %w", err)
	}
	defer s.close()
	for path, g := range s.grafts {
		if err := g.clone(path, ids); err != nil {
			return fmt.Errorf("cannot mount %s for another user: %w", path, err)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(s.grafts)) {
		if err := s.attach(path); err != nil {
			return fmt.Errorf("cannot let another user reach %s: %w", path, err)
		}
	}
	if len(workingDir) == 0 {
		return nil
	}
	return errors.Join(s.open(workingDir[0]), unix.Chdir(workingDir[0]))
}

func (i Isolation) stage() *stage {
	s := &stage{grafts: make(map[string]*graft), private: make(map[string]bool), made: make(map[string]bool)}
	own := slices.DeleteFunc([]string{i.Data, i.Run, i.Release}, func(dir string) bool { return dir == "" })
	if i.Root != nil {
		own = append(own, i.Root.layersDir())
	}
	readable := slices.Concat(i.Shared, i.Code)
	if bwrap, err := exec.LookPath("bwrap"); err == nil && i.Sandbox {
		readable = append(readable, bwrap)
	}
	for _, path := range slices.Concat(own, readable) {
		for link, target := range linksOf(path) {
			s.add(link, graft{target: target})
		}
	}
	own = realPaths(own...)
	for _, path := range own {
		s.add(path, graft{isMapped: true})
	}
	for _, path := range realPaths(readable...) {
		if !isBelow(path, own...) {
			s.addReadable(path)
		}
	}
	return s
}

func (s *stage) add(path string, g graft) {
	if s.grafts[path] == nil || g.isMapped {
		s.grafts[path] = &g
	}
}

// addReadable adds a path that the operator has named, and which the program gets whatever its mode. In a directory, the modes of the
// entries decide.
func (s *stage) addReadable(path string) {
	info, err := os.Stat(path)
	if err != nil {
		return // it has vanished
	}
	needed := 0o004 | info.Mode()&0o100>>6
	switch isPublic := info.Mode()&needed == needed; {
	case isPublic || !info.IsDir():
		s.add(path, graft{isMapped: !isPublic && info.Mode().IsRegular()})
	default:
		s.private[path] = true
		names, _ := namesIn(path) // what cannot be listed stays out of reach
		for _, name := range names {
			target, _ := os.Readlink(filepath.Join(path, name)) // empty unless it is a link
			s.add(filepath.Join(path, name), graft{target: target})
		}
	}
}

// clone copies the mounts at a path, before a cover hides them.
func (g *graft) clone(path string, ids *os.File) error {
	if g.target != "" {
		return nil
	}
	flags := uint(unix.OPEN_TREE_CLONE | unix.OPEN_TREE_CLOEXEC | unix.AT_RECURSIVE)
	descriptor, err := unix.OpenTree(unix.AT_FDCWD, path, flags)
	if err == unix.ENOENT && !g.isMapped {
		return nil // it has vanished
	} else if err != nil {
		return err
	}
	g.tree = os.NewFile(uintptr(descriptor), path)
	if !g.isMapped {
		return nil
	}
	mapping := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP, Userns_fd: uint64(ids.Fd())}
	return unix.MountSetattr(descriptor, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, &mapping)
}

// attach puts a graft at its path, unless the machine's own file serves as well.
func (s *stage) attach(path string) error {
	g, parent := s.grafts[path], filepath.Dir(path)
	if err := s.open(parent); err != nil {
		return err
	}
	switch {
	case !s.made[parent] && !g.isMapped:
		return nil
	case g.target != "":
		return os.Symlink(g.target, path)
	case g.tree == nil:
		return nil
	case s.made[parent]:
		if err := makeMountPoint(path, g.tree); err != nil {
			return err
		}
	}
	return unix.MoveMount(int(g.tree.Fd()), "", unix.AT_FDCWD, path, unix.MOVE_MOUNT_F_EMPTY_PATH)
}

func makeMountPoint(path string, tree *os.File) error {
	info, err := tree.Stat()
	switch {
	case err != nil:
		return err
	case info.IsDir():
		return os.Mkdir(path, 0o700)
	default:
		return os.WriteFile(path, nil, 0o600)
	}
}

// open lets OtherUser enter a directory, and those above it.
func (s *stage) open(dir string) error {
	if dir == "/" || s.made[dir] {
		return nil
	}
	if err := s.open(filepath.Dir(dir)); err != nil {
		return err
	}
	var stat unix.Stat_t
	err := unix.Stat(dir, &stat)
	isOpen := stat.Uid == OtherUser || stat.Mode&0o001 != 0 && !s.private[dir]
	switch {
	case err != nil && s.made[filepath.Dir(dir)]:
		s.made[dir] = true
		return errors.Join(os.Mkdir(dir, 0o700), os.Chmod(dir, 0o755)) // whatever the umask
	case err != nil || isOpen:
		return err
	default:
		s.made[dir] = true
		return unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755")
	}
}

func (s *stage) close() {
	for _, g := range s.grafts {
		_ = g.tree.Close() // it may be nil
	}
}
