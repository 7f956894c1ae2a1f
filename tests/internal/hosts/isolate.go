//go:build linux

package hosts

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
)

// isolatedVariable is set in the process that RunIsolated starts.
const isolatedVariable = "STEAD_TEST_ISOLATED"

// namespacesDir is where iproute2 keeps network namespaces.
const namespacesDir = "/run/netns"

// Isolated reports whether this process runs in its own namespaces.
func Isolated() bool { return os.Getenv(isolatedVariable) != "" }

// RunIsolated runs this program again, in its own namespaces for network, mounts and processes, and returns its exit
// code. The new process has the same arguments, followed by others. It is the first process of its namespace and dies
// with this one, so that all processes, mounts and networks in it disappear too.
func RunIsolated(args ...string) (code int, err error) { return runIsolated(os.Stdout, nil, args...) }

func runIsolated(output io.Writer, variables []string, args ...string) (code int, err error) {
	runtime.LockOSThread() // the child dies with the thread that started it
	defer runtime.UnlockOSThread()
	again := exec.Command("/proc/self/exe", slices.Concat(os.Args[1:], args)...)
	again.Env = slices.Concat(os.Environ(), variables, []string{isolatedVariable + "=1"})
	again.Stdin, again.Stdout, again.Stderr = os.Stdin, output, output
	again.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
	}
	err = again.Run()
	if ended, ok := errors.AsType[*exec.ExitError](err); ok {
		return max(1, ended.ExitCode()), nil
	}
	if err != nil {
		return 1, fmt.Errorf("cannot make namespaces (Linux and root are required): %w", err)
	}
	return 0, nil
}

// IsolateTest runs a test again in namespaces of its own, where it may make hosts. It returns true there. It skips the test if the machine
// does not allow that.
func IsolateTest(t *testing.T) bool {
	t.Helper()
	return isolateTest(t, os.Stdout, nil)
}

// IsolateParallelTest is IsolateTest for a test that runs beside others, with more variables in its environment. The output comes in one
// piece at the end, because go test could not tell whose line it reads.
func IsolateParallelTest(t *testing.T, variables ...string) bool {
	t.Helper()
	if !Isolated() {
		t.Parallel()
	}
	var output bytes.Buffer
	defer func() { _, _ = output.WriteTo(os.Stdout) }()
	return isolateTest(t, &output, variables)
}

func isolateTest(t *testing.T, output io.Writer, variables []string) bool {
	t.Helper()
	if Isolated() {
		if err := MakeMounts(); err != nil {
			t.Skip(err)
		}
		return true
	}
	code, err := runIsolated(output, variables, "-test.run=^"+t.Name()+"$")
	if err != nil {
		t.Skip(err)
	}
	if code != 0 {
		t.Fail()
	}
	return false
}

// MakeMounts makes private mounts for this process's namespace, among them a directory for network namespaces.
func MakeMounts() error {
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("cannot make mounts private: %w", err)
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return fmt.Errorf("cannot mount /proc: %w", err)
	}
	if err := os.MkdirAll(namespacesDir, 0o755); err != nil {
		return fmt.Errorf("cannot make directory of network namespaces: %w", err)
	}
	if err := syscall.Mount("tmpfs", namespacesDir, "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("cannot mount directory of network namespaces: %w", err)
	}
	return nil
}

// UseNameServer has all programs in this process's namespaces ask the name server at 127.0.0.53. Isolated has to be true.
func UseNameServer(t *testing.T) {
	t.Helper()
	for path, content := range map[string]string{"/etc/resolv.conf": "nameserver 127.0.0.53\n", "/etc/nsswitch.conf": "hosts: files dns\n"} {
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Mount(file, path, "", syscall.MS_BIND, ""); err != nil {
			t.Skipf("cannot replace %s: %v", path, err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(path, 0) })
	}
}
