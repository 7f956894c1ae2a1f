//go:build linux

package hosts

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// OpenDevice makes a TUN device. The test reads the IP packets that are sent through it, and writes those that arrive.
func OpenDevice(name string) (*os.File, error) {
	const path = "/dev/net/tun"
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot delay packets: cannot open %s (root and a kernel with CONFIG_TUN are required): %w", path, err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot delay packets: cannot make TUN device %s: %w", name, err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), path), nil
}

// priority is the nice value of threads that carry packets: a network is not slower when the machine is busy.
const priority = -10

// Prioritize gives a goroutine that carries packets a thread with priority over other programs.
func Prioritize() {
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1) // it waits for no other goroutine
	runtime.LockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), priority) // it works without, but less exactly
}

// IP runs iproute2 commands in a network namespace, or in the test's own if that is "". It stops at the first error.
func IP(namespace string, lines ...string) error {
	args := []string{"-batch", "-"}
	if namespace != "" {
		args = append([]string{"-n", namespace}, args...)
	}
	command := exec.Command("ip", args...)
	command.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot change the network: %w: %s: %s", err, output, strings.Join(lines, "; "))
	}
	return nil
}
