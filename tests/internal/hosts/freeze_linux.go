package hosts

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// freezeScript thaws the disk when its input ends, so also if the test is killed. Nothing can kill a process that waits for a frozen disk.
const freezeScript = `fsfreeze --freeze "$0" || exit; trap '' PIPE; echo frozen; read -r _; fsfreeze --unfreeze "$0"`

// FreezeDisk makes every write hang on the file system that the caller has mounted at a directory, until thaw is called.
func FreezeDisk(dir string) (thaw func() error, err error) {
	if err := checkMountPoint(dir); err != nil {
		return nil, fmt.Errorf("cannot freeze %s: %w", dir, err)
	}
	command := exec.Command("sh", "-c", freezeScript, dir)
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	command.Stderr = os.Stderr
	input, inputErr := command.StdinPipe()
	output, outputErr := command.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	thaw = func() error { return errors.Join(input.Close(), command.Wait()) }
	if !bufio.NewScanner(output).Scan() {
		return nil, fmt.Errorf("cannot freeze %s: %w", dir, thaw())
	}
	return thaw, nil
}

// checkMountPoint protects the machine's own disk: fsfreeze takes any directory of a file system.
func checkMountPoint(dir string) error {
	var own, parent syscall.Stat_t
	if err := errors.Join(syscall.Stat(dir, &own), syscall.Stat(dir+"/..", &parent)); err != nil {
		return err
	}
	if own.Dev == parent.Dev {
		return errors.New("no file system is mounted there")
	}
	return nil
}
