package process

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

const (
	// temporaryMax is how many bytes each of inMemory takes.
	// Limit (programs): the contents of /tmp, and of /dev/shm, in a sandbox.
	temporaryMax = 256 << 20
	sharedMemory = "/dev/shm"
	// inodeCost is about how many bytes of the kernel's memory an empty file takes there.
	inodeCost = 1 << 10
	// optionsDescriptor is where bwrap finds its options. They have the program's variables, which no command line may show.
	optionsDescriptor = reaper.BinaryDescriptor + 1

	sandboxRemedy = "it needs bubblewrap 0.8 and user namespaces: see the sysctl user.max_user_namespaces, " +
		"the profile for AppArmor in docs/services/isolation.md, a unit's RestrictNamespaces and ProtectKernelTunables, or a pod's securityContext"
)

// inMemory are the directories of a sandbox that a program can write, and that are on no disk.
var inMemory = []string{SandboxTemporary, sharedMemory}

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
	if tooOld := checkBubblewrap(); tooOld != nil {
		return tooOld
	}
	return fmt.Errorf("%w; %s; %s", err, strings.TrimSpace(output.String()), sandboxRemedy)
}

// checkBubblewrap returns an error if bwrap says that it is older than its option --disable-userns.
func checkBubblewrap() error {
	said, _ := exec.Command("bwrap", "--version").Output() // the start has named other failures
	var version [2]int
	_, err := fmt.Sscanf(string(said), "bubblewrap %d.%d", &version[0], &version[1])
	if err == nil && slices.Compare(version[:], []int{0, 8}) < 0 {
		return fmt.Errorf("%s is too old: install 0.8 or later", bytes.TrimSpace(said))
	}
	return nil
}

// enclose has the command of a reaper run as the first process of a sandbox. The caller closes the files after the start.
func (i Isolation) enclose(child *exec.Cmd, mark string) (files []*os.File, err error) {
	bwrap, err := exec.LookPath("bwrap")
	if err != nil {
		return nil, errors.New("bwrap is not installed (the package bubblewrap)")
	}
	const link = "/run/" + reaper.Name
	v := i.view()
	options := append([]string{
		"--unshare-user", "--unshare-pid", "--unshare-ipc", "--disable-userns", "--cap-drop", "ALL", "--new-session", "--as-pid-1",
		"--cap-add", "CAP_SYS_RESOURCE", // only for the reaper, which sets the quotas of the namespace
		"--symlink", "/proc/self/fd/" + strconv.Itoa(reaper.BinaryDescriptor), link, "--chdir", cmp.Or(child.Dir, v.workingDir),
	}, v.options...)
	if i.Network != nil {
		options = append(options, "--unshare-net")
	}
	if i.Root != nil {
		options = append(options, i.Root.options()...)
	} else if i.HasOtherUser { // programs look their user up in /etc/passwd
		options = append(options, "--uid", "0", "--gid", "0")
	}
	for _, variable := range child.Env {
		name, value, _ := strings.Cut(variable, "=")
		options = append(options, "--setenv", name, value)
	}
	binary, err := os.OpenFile(self, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	listed, err := memoryFile("options", []byte(strings.Join(options, "\x00")+"\x00"))
	files = []*os.File{binary, listed}
	child.Args = append([]string{"bwrap", "--args", strconv.Itoa(optionsDescriptor), link}, child.Args[1:]...)
	child.Path, child.Dir, child.Env, child.ExtraFiles = bwrap, "", []string{markVariable + "=" + mark}, append(child.ExtraFiles, files...)
	return files, err
}

// memoryFile returns a file that is on no disk. The caller closes it.
func memoryFile(name string, content []byte) (*os.File, error) {
	descriptor, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(descriptor), name)
	if _, err := file.WriteAt(content, 0); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// idOutside returns the id here of a process in the sandbox below bwrap, or 0 if it has ended. inside is the id that the reaper sees.
func idOutside(bwrap, inside int) int {
	depth := len(fieldOf(readProc(bwrap, "status"), "NSpid"))
	for _, pid := range reaper.Below(bwrap) {
		if ids := fieldOf(readProc(pid, "status"), "NSpid"); len(ids) > depth && ids[depth] == strconv.Itoa(inside) {
			return pid
		}
	}
	return 0
}

// temporaryBytes returns how much memory the files take that the sandbox of a process has in some directories.
func temporaryBytes(pid int, dirs []string) (sum uint64) {
	for _, dir := range dirs {
		var space unix.Statfs_t
		if unix.Statfs("/proc/"+strconv.Itoa(pid)+"/root"+dir, &space) == nil {
			sum += (space.Blocks-space.Bfree)*uint64(space.Bsize) + (space.Files-space.Ffree)*inodeCost
		}
	}
	return sum
}
