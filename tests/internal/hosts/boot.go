//go:build linux

package hosts

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// ExitImpossible is the exit code of a script for Boot if this machine cannot boot systemd.
const ExitImpossible = 77

// Machine is the process id of a systemd in its own namespaces.
type Machine int

// Boot runs a shell script in new namespaces, which becomes the systemd there. It returns when systemd has started its services. The machine
// ends with the test. Boot skips the test if this machine does not allow that.
func Boot(t *testing.T, script string, args ...string) Machine {
	t.Helper()
	group := makeGroup(t)
	var output bytes.Buffer
	systemd := exec.Command("unshare", append([]string{"--cgroup", "sh", script}, args...)...)
	systemd.Stdout, systemd.Stderr = &output, &output
	systemd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS,
		UseCgroupFD: true, CgroupFD: int(group.Fd()),
		Pdeathsig: syscall.SIGKILL,
	}
	runtime.LockOSThread() // the child dies with the thread that started it
	t.Cleanup(runtime.UnlockOSThread)
	if err := systemd.Start(); err != nil {
		t.Skipf("cannot make namespaces (Linux and root are required): %v", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- systemd.Wait() }()
	t.Cleanup(func() {
		_ = systemd.Process.Kill()
		<-ended
	})
	machine := Machine(systemd.Process.Pid)
	isUp := wait.Within(wait.Limit, func() bool {
		select {
		case err := <-ended:
			ended <- err
			if systemd.ProcessState.ExitCode() == ExitImpossible {
				t.Skipf("cannot boot systemd here:\n%s", output.String())
			}
			t.Fatalf("systemd has ended: %v\n%s", err, output.String())
		default:
		}
		return machine.isUp()
	})
	if !isUp {
		t.Fatalf("systemd did not boot:\n%s", output.String())
	}
	return machine
}

// Command returns a command that runs on the machine.
func (m Machine) Command(name string, args ...string) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"--target", fmt.Sprint(int(m)), "--all", name}, args...)...)
}

func (m Machine) isUp() bool {
	answer, _ := m.Command("systemctl", "is-system-running").Output() // its exit code is 1 for "starting"
	return strings.TrimSpace(string(answer)) == "running"
}

// makeGroup makes a control group for systemd, which needs one of its own.
func makeGroup(t *testing.T) *os.File {
	t.Helper()
	parent := "/sys/fs/cgroup/unified" // beside version 1
	if _, err := os.Stat(filepath.Join(parent, "cgroup.procs")); err != nil {
		parent = "/sys/fs/cgroup"
	}
	if _, err := os.Stat(filepath.Join(parent, "cgroup.procs")); err != nil {
		t.Skipf("this machine has no control groups of version 2: %v", err)
	}
	path, err := os.MkdirTemp(parent, "stead-test-")
	if err != nil {
		t.Skipf("cannot make a control group: %v", err)
	}
	t.Cleanup(func() { removeGroup(t, path) })
	group, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = group.Close() })
	return group
}

// removeGroup removes a control group with those in it. The kernel empties them some time after their processes have ended.
func removeGroup(t *testing.T, path string) {
	t.Helper()
	isRemoved := wait.Within(wait.Limit, func() bool {
		below, _ := os.ReadDir(path)
		for _, entry := range below {
			if entry.IsDir() {
				removeGroup(t, filepath.Join(path, entry.Name()))
			}
		}
		return syscall.Rmdir(path) == nil
	})
	if !isRemoved {
		t.Errorf("cannot remove control group %s", path)
	}
}
