package process

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/nodesvc/internal/process/reaper"
)

const (
	// temporaryMax is how many bytes each of inMemory takes.
	temporaryMax = 256 << 20
	// inodeCost is about how many bytes of the kernel's memory an empty file takes there.
	inodeCost = 1 << 10
	// optionsDescriptor is where bwrap finds its options. They have the program's variables, which no command line may show.
	optionsDescriptor = reaper.BinaryDescriptor + 1

	sandboxRemedy = "it needs bubblewrap 0.8 and user namespaces: see the sysctls user.max_user_namespaces and " +
		"kernel.apparmor_restrict_unprivileged_userns, a unit's RestrictNamespaces and ProtectKernelTunables, or a pod's securityContext"
)

// inMemory are the directories of a sandbox that a program can write, and that are on no disk.
var inMemory = []string{SandboxTemporary, "/dev/shm"}

// CheckSandbox returns an error unless a program can run with an isolation.
func (f *Family) CheckSandbox(isolation Isolation) error {
	var name unix.Utsname
	var release [2]int
	_ = unix.Uname(&name) // it cannot fail
	if _, err := fmt.Sscanf(string(name.Release[:]), "%d.%d", &release[0], &release[1]); err == nil && slices.Compare(release[:], []int{5, 14}) < 0 {
		return errors.New("it needs Linux 5.14, which counts the processes of each sandbox apart")
	}
	for _, path := range realPaths(isolation.Shared...) {
		if isBelow(path, SandboxData) || slices.Contains([]string{"/", "/dev", "/proc", "/run", SandboxTemporary}, path) {
			return fmt.Errorf("each sandbox has its own %s: give --shared another path", path)
		}
	}
	var output bytes.Buffer
	child := exec.Command("/bin/true")
	child.Stderr = &output
	p, err := f.Start(child, isolation)
	if err == nil {
		<-p.Ended()
		if p.Kill(); errors.Is(p.Exit(), ErrEndedWell) {
			return nil
		}
		err = p.Exit()
	}
	return fmt.Errorf("%w; %s; %s", err, strings.TrimSpace(output.String()), sandboxRemedy)
}

// enclose has the command of a reaper run as the first process of a sandbox. The caller closes the files after the start.
func (i Isolation) enclose(child *exec.Cmd, mark string) (files []*os.File, err error) {
	bwrap, err := exec.LookPath("bwrap")
	if err != nil {
		return nil, errors.New("bwrap is not installed (the package bubblewrap)")
	}
	const link = "/run/" + reaper.Name
	options := append([]string{
		"--unshare-user", "--unshare-pid", "--unshare-ipc", "--disable-userns", "--cap-drop", "ALL", "--new-session", "--as-pid-1",
		"--symlink", "/proc/self/fd/" + strconv.Itoa(reaper.BinaryDescriptor), link,
	}, i.mounts()...)
	if child.Dir != "" {
		options = append(options, "--chdir", child.Dir)
	}
	for _, variable := range child.Env {
		name, value, _ := strings.Cut(variable, "=")
		options = append(options, "--setenv", name, value)
	}
	binary, err := os.OpenFile(self, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	descriptor, err := unix.MemfdCreate("options", unix.MFD_CLOEXEC)
	if err != nil {
		return []*os.File{binary}, err
	}
	files = []*os.File{binary, os.NewFile(uintptr(descriptor), "options")}
	_, err = files[1].WriteAt([]byte(strings.Join(options, "\x00")+"\x00"), 0)
	child.Args = append([]string{"bwrap", "--args", strconv.Itoa(optionsDescriptor), link}, child.Args[1:]...)
	child.Path, child.Dir, child.Env, child.ExtraFiles = bwrap, "", []string{markVariable + "=" + mark}, append(child.ExtraFiles, files...)
	return files, err
}

// mounts returns the options that give a sandbox its files. Nothing can be written but the key's directory, Run and inMemory.
func (i Isolation) mounts() []string {
	v := view{hidden: realPaths(i.Hidden...), readOnly: []string{"/dev", "/"}}
	v.add("--proc", "/proc", "--dev", "/dev")
	for _, dir := range inMemory {
		v.add("--size", strconv.Itoa(temporaryMax), "--perms", "1777", "--tmpfs", dir)
	}
	wanted := slices.DeleteFunc(slices.Concat(systemPaths, i.Shared), func(path string) bool { return isBelow(path, SandboxData) })
	for _, path := range slices.Sorted(slices.Values(realPaths(wanted...))) {
		v.show(path)
	}
	v.hide()
	for _, path := range wanted {
		for _, real := range realPaths(path) {
			v.link(path, real)
		}
	}
	for _, real := range realPaths(i.Data) { // for the paths that the program has stored before it had a sandbox
		if !isBelow(real, SandboxData) {
			v.add("--symlink", SandboxData, real)
		}
		if real != i.Data {
			v.link(i.Data, SandboxData)
		}
	}
	if i.Run != "" {
		v.add("--bind", i.Run, SandboxRun)
	}
	v.add("--bind", i.Data, SandboxData)
	for _, dir := range v.readOnly {
		v.add("--remount-ro", dir)
	}
	return v.options
}

// view collects what a sandbox has of the machine's files.
type view struct {
	options  []string
	hidden   []string
	shown    []string // paths that are mounted, or are links
	readOnly []string // mounts that are written until the last one is made
}

func (v *view) add(options ...string) { v.options = append(v.options, options...) }

func (v *view) show(real string) {
	if !isBelow(real, v.shown...) && !isBelow(real, v.hidden...) && !isBelow(real, SandboxData) {
		v.add("--ro-bind", real, real)
		v.shown = append(v.shown, real)
	}
}

// link has a path lead to its target, unless the sandbox has that path already.
func (v *view) link(path, target string) {
	if path, _ = filepath.Abs(path); path != target && !isBelow(path, v.shown...) && !isBelow(path, SandboxData) {
		v.add("--symlink", target, path)
		v.shown = append(v.shown, path)
	}
}

// hide covers the hidden directories. Of a hidden file it covers the directory, and mounts the rest of that again: a mount on the file
// itself would end when the file is replaced, as a key is when its certificate is renewed.
func (v *view) hide() {
	var covered []string
	for _, path := range v.hidden {
		if info, err := os.Stat(path); err == nil && isBelow(path, v.shown...) {
			if !info.IsDir() {
				path = filepath.Dir(path)
			}
			covered = append(covered, path)
		}
	}
	slices.Sort(covered)
	for _, dir := range slices.Compact(covered) {
		if isBelow(filepath.Dir(dir), v.hidden...) {
			continue
		}
		v.add("--tmpfs", dir)
		v.readOnly = append(v.readOnly, dir)
		entries, _ := os.ReadDir(dir) // what cannot be listed stays out of reach
		for _, entry := range entries {
			path := filepath.Join(dir, entry.Name())
			if isBelow(path, v.hidden...) {
				continue
			} else if target, err := os.Readlink(path); err == nil {
				v.add("--symlink", target, path)
			} else {
				v.add("--ro-bind-try", path, path)
			}
		}
	}
}

// idOutside returns the id here of a process in the sandbox below bwrap, or 0 if it has ended.
func idOutside(bwrap, inside int) int {
	for _, pid := range reaper.Below(bwrap) {
		if ids := fieldOf(readProc(pid, "status"), "NSpid"); len(ids) > 1 && ids[len(ids)-1] == strconv.Itoa(inside) {
			return pid
		}
	}
	return 0
}

// temporaryBytes returns how much memory the files take that the sandbox of a process has in inMemory.
func temporaryBytes(pid int) (sum uint64) {
	for _, dir := range inMemory {
		var space unix.Statfs_t
		if unix.Statfs("/proc/"+strconv.Itoa(pid)+"/root"+dir, &space) == nil {
			sum += (space.Blocks-space.Bfree)*uint64(space.Bsize) + (space.Files-space.Ffree)*inodeCost
		}
	}
	return sum
}
