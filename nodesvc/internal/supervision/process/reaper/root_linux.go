package reaper

import (
	"cmp"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"unsafe"
)

// Numbers of Linux, which package syscall lacks.
const (
	callOpenTree, callMoveMount = 428, 429
	cloneTree, withSubmounts    = 1, 0x8000
	fromDescriptor, followLinks = 0x4, 0x10
	workingDirectory            = ^uintptr(99) // AT_FDCWD
	onlyPath                    = 0x200000
)

func (r Root) isSet() bool { return len(r.Layers) > 0 }

func (r Root) hasOwnProcesses() bool { return r.Proc != "" }

// enter gives this thread and its children the root, and makes a working directory there. Whatever the image and the volumes have at a
// path, no link leads outside: paths of the image are used only when nothing else is left. The reaper ends after an error.
func (r Root) enter(workingDir string) error {
	runtime.LockOSThread() // so that no other thread descends from this one
	if err := syscall.Unshare(syscall.CLONE_NEWNS); err != nil {
		return failed(FirstPrivilegedStep, err)
	}
	volumes, err := openTrees(r.Data, r.Volumes)
	if err != nil {
		return err
	}
	system, err := r.openSystem()
	if err != nil {
		return err
	}
	if err := r.mountOverlay(); err != nil {
		return failed("mount the image's layers with overlayfs", err)
	}
	if err := pivot(r.Scratch + "/root"); err != nil {
		return failed("change the root", err)
	}
	if r.hasOwnProcesses() {
		if err := clearSystem(); err != nil {
			return err
		}
	}
	for i := 0; i < len(r.Files); i += 2 {
		if err := replaceFile(r.Files[i], r.Files[i+1]); err != nil {
			return failed("write "+r.Files[i], err)
		}
	}
	if err := attach(volumes); err != nil {
		return err
	}
	if err := makeDirectory(workingDir); err != nil {
		return failed("make the working directory "+workingDir, err)
	}
	if err := attach(system); err != nil {
		return err
	}
	return failed("drop capabilities", dropBoundingSet())
}

// openSystem returns what an image keeps of its sandbox. /proc is the last, because its links lead out of any root.
func (r Root) openSystem() ([]tree, error) {
	if err := makeDevices(r.Scratch); err != nil {
		return nil, failed("make /dev", err)
	}
	devices, err := openTrees(r.Scratch, []string{"/dev"})
	if err != nil {
		return nil, err
	}
	kept, err := openTrees("", []string{"/sys", cmp.Or(r.Proc, "/proc")})
	if err == nil && r.hasOwnProcesses() {
		kept[len(kept)-1].path = wholeProc
	}
	return append(devices, kept...), err
}

// clearSystem replaces links at the system's paths by directories. Process 1 protects and unmounts paths below them, and a link of the
// image could lead those calls to other mounts.
func clearSystem() error {
	for _, path := range []string{"/dev", "/sys", "/proc"} {
		if err := syscall.Unlink(path); err != nil && err != syscall.EISDIR && err != syscall.ENOENT {
			return failed("remove "+path, err)
		}
		if err := makeDirectory(path); err != nil {
			return failed("make the directory "+path, err)
		}
	}
	return nil
}

// mountOverlay names the layers by descriptors, because the options of a mount have only 4 KiB. With the option volatile, the end of the
// mount does not sync the whole disk.
func (r Root) mountOverlay() error {
	for _, name := range []string{UpperName, "work", "root"} {
		if err := syscall.Mkdir(r.Scratch+"/"+name, 0o755); err != nil && err != syscall.EEXIST {
			return err
		}
	}
	lower := make([]string, len(r.Layers))
	for i, layer := range r.Layers {
		descriptor, err := syscall.Open(layer, onlyPath|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer syscall.Close(descriptor)
		lower[len(lower)-1-i] = strconv.Itoa(descriptor)
	}
	if err := syscall.Chdir("/proc/self/fd"); err != nil {
		return err
	}
	options := "userxattr,volatile,upperdir=" + r.Scratch + "/" + UpperName + ",workdir=" + r.Scratch + "/work,lowerdir=" + strings.Join(lower, ":")
	return syscall.Mount("overlay", r.Scratch+"/root", "overlay", syscall.MS_NOSUID|syscall.MS_NODEV, options)
}

// pivot makes a mount the root, and lets go of all others.
func pivot(root string) error {
	if err := syscall.Chdir(root); err != nil {
		return err
	}
	if err := syscall.PivotRoot(".", "."); err != nil {
		return err
	}
	if err := syscall.Unmount(".", syscall.MNT_DETACH); err != nil {
		return err
	}
	return syscall.Chdir("/")
}

// makeDirectory is os.MkdirAll, but also makes the target of a link that leads to nothing yet.
func makeDirectory(path string) error {
	switch info, err := os.Stat(path); {
	case err == nil && info.IsDir():
		return nil
	case err == nil:
		return syscall.ENOTDIR
	case !os.IsNotExist(err): // that includes a loop of links
		return err
	}
	path = strings.TrimRight(path, "/")
	if err := makeDirectory(parentOf(path)); err != nil {
		return err
	}
	if err := syscall.Mkdir(path, 0o755); err != syscall.EEXIST {
		return err
	}
	target, err := os.Readlink(path)
	if err != nil { // its last name is a dot or two
		return nil
	}
	if !strings.HasPrefix(target, "/") {
		target = parentOf(path) + target
	}
	return makeDirectory(target)
}

// parentOf returns an absolute path without its last name.
func parentOf(path string) string { return path[:strings.LastIndex(path, "/")+1] }

// replaceFile also replaces a link, such as a resolv.conf that leads to nothing.
func replaceFile(path, content string) error {
	if err := makeDirectory(parentOf(path)); err != nil {
		return err
	}
	if err := syscall.Unlink(path); err != nil && err != syscall.ENOENT {
		return err
	}
	return os.WriteFile(path, []byte(content), 0o644)
}

// tree is a copy of the mounts at a path, which is not attached yet.
type tree struct {
	path       string
	descriptor uintptr
}

// openTrees returns those of some paths below a directory.
func openTrees(dir string, paths []string) (trees []tree, err error) {
	for _, path := range paths {
		name := append([]byte(dir+path), 0)
		descriptor, _, errno := syscall.Syscall(callOpenTree, workingDirectory, uintptr(unsafe.Pointer(&name[0])), cloneTree|withSubmounts|syscall.O_CLOEXEC)
		if errno != 0 {
			return nil, failed("open "+path, errno)
		}
		trees = append(trees, tree{path, descriptor})
	}
	return trees, nil
}

// attach mounts each tree at its path, and closes it.
func attach(trees []tree) error {
	for _, t := range trees {
		if err := makeDirectory(t.path); err != nil {
			return failed("make the directory "+t.path, err)
		}
		empty, name := []byte{0}, append([]byte(t.path), 0)
		_, _, errno := syscall.Syscall6(callMoveMount, t.descriptor, uintptr(unsafe.Pointer(&empty[0])),
			workingDirectory, uintptr(unsafe.Pointer(&name[0])), fromDescriptor|followLinks, 0)
		if errno != 0 {
			return failed("mount "+t.path, errno)
		}
		_ = syscall.Close(int(t.descriptor))
	}
	return nil
}

// dropBoundingSet keeps a program that runs as user 0 from getting the reaper's capabilities.
func dropBoundingSet() error {
	for capability := uintptr(0); ; capability++ {
		switch _, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_CAPBSET_DROP, capability, 0); errno {
		case 0:
		case syscall.EINVAL: // the kernel has no further one
			return nil
		default:
			return errno
		}
	}
}
