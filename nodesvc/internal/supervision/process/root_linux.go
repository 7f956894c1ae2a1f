package process

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

// A sandbox with a Root begins as any other, with the layers at SandboxRelease. Its reaper then mounts them, and leaves all else behind.

// machineProc is where a reaper finds the machine's /proc; see wholeProc.
const machineProc = "/run/machine-proc"

const (
	rootRemedy = "images need Linux 5.14 with the module overlay, and a --data-dir on a file system with extended attributes, such as ext4 or XFS"
	// capabilitiesRemedy is for a reaper that is denied the capabilities that it has.
	capabilitiesRemedy = "the sandbox may not use its capabilities, as under AppArmor's profile bwrap-userns-restrict; " +
		"load the profile in docs/services/isolation.md instead, or see a pod's securityContext"
)

// CheckRoot returns an error unless a sandbox can have a Root. Isolation.Run is an empty directory on the disk that programs will use.
// isFirst is Root.IsFirst.
func (f *Family) CheckRoot(isolation Isolation, isFirst bool) error {
	const missing = "/missing"
	layer := filepath.Join(isolation.Run, "layer")
	if err := os.Mkdir(layer, 0o755); err != nil {
		return err
	}
	isolation.Root = &Root{Layers: []string{layer}, IsFirst: isFirst}
	p, err := f.Start(&exec.Cmd{Path: missing, Args: []string{missing}, Env: []string{}}, isolation)
	if err == nil {
		p.Kill()
		return nil
	}
	if failure, isOfPath := errors.AsType[*os.PathError](err); isOfPath && failure.Path == missing && os.IsNotExist(failure) {
		return nil // all steps before the execution have succeeded
	}
	if errors.Is(err, os.ErrPermission) && strings.Contains(err.Error(), reaper.FirstPrivilegedStep) {
		return fmt.Errorf("%w; %s", errors.Unwrap(err), capabilitiesRemedy)
	}
	if isFirst { // the caller has tried the rest before
		return errors.Unwrap(err)
	}
	return fmt.Errorf("%w; %s", errors.Unwrap(err), rootRemedy)
}

// options returns those of bwrap. Only the reaper keeps the capabilities.
func (r *Root) options() []string {
	return []string{
		"--uid", strconv.Itoa(r.UID), "--gid", strconv.Itoa(r.GID),
		"--cap-add", "CAP_SYS_ADMIN", "--cap-add", "CAP_DAC_OVERRIDE", "--cap-add", "CAP_SETPCAP",
	}
}

// layersDir returns a directory above all layers. One mount of it costs less than one for each.
func (r *Root) layersDir() string {
	dir := r.Layers[0]
	for _, layer := range r.Layers {
		for !isBelow(layer, dir) {
			dir = filepath.Dir(dir)
		}
	}
	return dir
}

// plan moves a command into a file for its reaper. The caller closes that after the start.
func (i Isolation) plan(child *exec.Cmd) (*os.File, error) {
	switch {
	case !i.Sandbox:
		return nil, errors.New("an image needs --sandbox")
	case architectures[runtime.GOARCH] == 0:
		return nil, fmt.Errorf("images run on amd64 and arm64, not on %s", runtime.GOARCH)
	}
	if err := MakeRun(i.Run); err != nil {
		return nil, err
	}
	filter, err := detourFilter(identityCalls()...)
	if err != nil {
		return nil, err
	}
	root := reaper.Root{Scratch: SandboxRun, Data: SandboxData, Volumes: i.Root.Volumes, Filter: string(filter)}
	if i.Root.IsFirst {
		root.Proc, root.LastID = i.wholeProc(), strconv.Itoa(randomID())
	}
	above := i.Root.layersDir()
	for _, layer := range i.Root.Layers {
		root.Layers = append(root.Layers, filepath.Join(SandboxRelease, layer[len(above):]))
	}
	for _, path := range slices.Sorted(maps.Keys(i.Root.Files)) {
		root.Files = append(root.Files, path, i.Root.Files[path])
	}
	plan := reaper.Plan{Path: child.Path, Dir: cmp.Or(child.Dir, "/"), Args: child.Args, Env: child.Environ(), Root: root}
	child.Path, child.Dir, child.Env = reaper.Planned, "/", nil
	return memoryFile("plan", plan.Encode())
}

// wholeProc returns where a sandbox has a /proc of which no part is covered. For root, bwrap covers parts of the sandbox's own, so the
// reaper gets the machine's. It lets go of that before the program starts.
func (i Isolation) wholeProc() string {
	if os.Geteuid() == 0 && !i.HasOtherUser {
		return machineProc
	}
	return "/proc"
}

// randomID returns a process id that the kernel can give.
func randomID() int {
	const reserved, usualMax = 300, 32768
	text, _ := os.ReadFile("/proc/sys/kernel/pid_max")
	limit, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || limit <= reserved {
		limit = usualMax
	}
	return reserved + rand.IntN(limit-reserved)
}

// inMemory returns the directories of a sandbox whose files count as its memory.
func (i Isolation) inMemory() []string {
	if i.Root != nil {
		return []string{"/dev", sharedMemory}
	}
	return inMemory
}
